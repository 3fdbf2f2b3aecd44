"""The contract of unique keys."""
