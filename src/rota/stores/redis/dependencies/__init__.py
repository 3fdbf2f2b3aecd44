"""Dependencies and sequences in Redis."""
