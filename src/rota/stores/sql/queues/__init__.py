"""Queues and their pauses in SQL."""
