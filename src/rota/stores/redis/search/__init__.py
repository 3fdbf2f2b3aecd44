"""Finding and counting jobs in Redis."""
