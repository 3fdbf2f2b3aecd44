"""The contract of transfers."""
