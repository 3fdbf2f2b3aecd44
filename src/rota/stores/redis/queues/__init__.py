"""Queues and their pauses in Redis."""
