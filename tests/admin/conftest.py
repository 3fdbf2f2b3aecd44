"""Fixtures: an app on each store, and a manual clock."""

from support.apps import app, clock, clocked, here, memory
from support.tiny_sizes import tiny_counts

__all__ = ["app", "clock", "clocked", "here", "memory", "tiny_counts"]
