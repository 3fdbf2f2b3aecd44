"""The logs of jobs in SQL."""
