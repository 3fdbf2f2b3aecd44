"""Reads and retries the jobs around a job."""
