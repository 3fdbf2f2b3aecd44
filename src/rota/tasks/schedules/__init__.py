"""Enqueues the runs of declared and stored schedules."""
