"""Steps in Redis."""
