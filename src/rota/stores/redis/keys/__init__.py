"""Unique keys in Redis."""
