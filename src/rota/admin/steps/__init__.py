"""Reads a job's steps, and retries it from one."""
