"""Fixtures: an app on each store, and a manual clock."""

from support.apps import app, clock, clocked, here, memory
from worker.sql_stores import effects_url, jobs_db, postgres_url, shop_db
from worker.timers import start_timeout

__all__ = ["app", "clock", "clocked", "effects_url", "here", "jobs_db", "memory", "postgres_url", "shop_db", "start_timeout"]
