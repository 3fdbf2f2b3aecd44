"""Sends messages and signals to jobs."""
