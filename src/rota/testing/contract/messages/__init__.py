"""The contract of messages and signals."""
