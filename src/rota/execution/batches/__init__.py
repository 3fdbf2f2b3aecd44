"""One call of a batch task."""
