"""Which queues are paused, and which a worker serves."""
