"""Steps in SQL."""
