"""Eager mode, which runs each job in the caller."""
