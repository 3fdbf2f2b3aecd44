"""Dependencies and sequences in SQL."""
