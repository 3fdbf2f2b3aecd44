"""Fixtures: an app on each store, and a manual clock."""

from support.apps import app, clock, clocked, here, memory
from worker.timers import start_timeout

__all__ = ["app", "clock", "clocked", "here", "memory", "start_timeout"]
