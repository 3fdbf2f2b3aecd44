"""The contract of steps."""
