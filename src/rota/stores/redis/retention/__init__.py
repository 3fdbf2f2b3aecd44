"""Pruning in Redis."""
