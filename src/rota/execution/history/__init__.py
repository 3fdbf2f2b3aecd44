"""Records attempts for the history."""
