"""How steps are stored, replayed and retried."""
