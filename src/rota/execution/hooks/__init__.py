"""Calls the hooks of a job."""
