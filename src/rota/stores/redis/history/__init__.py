"""The history and other series in Redis."""
