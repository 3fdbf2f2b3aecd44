"""The contract of dependencies and sequences."""
