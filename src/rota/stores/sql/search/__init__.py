"""Finding and counting jobs in SQL."""
