"""Collects, forwards and saves what jobs log."""
