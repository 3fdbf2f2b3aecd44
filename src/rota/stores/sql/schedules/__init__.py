"""Schedules in SQL."""
