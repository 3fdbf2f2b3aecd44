"""Fixtures: an app on each store, and a manual clock."""

from support.apps import app, clock, clocked, here, memory
from support.tiny_sizes import tiny_counts
from worker.racing_threads import patient_handover
from worker.sql_stores import jobs_db, shop_db
from worker.timers import start_timeout

__all__ = [
    "app",
    "clock",
    "clocked",
    "here",
    "jobs_db",
    "memory",
    "patient_handover",
    "shop_db",
    "start_timeout",
    "tiny_counts",
]
