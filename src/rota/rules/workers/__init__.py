"""When a worker counts as dead, and how many jobs it prefetches."""
