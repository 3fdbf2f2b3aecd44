"""Concurrency and rate limits in Redis."""
