"""Pruning in SQL."""
