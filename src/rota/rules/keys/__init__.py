"""Rules of unique keys."""
