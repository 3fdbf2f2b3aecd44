"""The logs of jobs in Redis."""
