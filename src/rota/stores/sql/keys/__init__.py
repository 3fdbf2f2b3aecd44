"""Unique keys in SQL."""
