"""Unique keys in eager mode, and those that an open transaction holds."""
