"""The contract of limits."""
