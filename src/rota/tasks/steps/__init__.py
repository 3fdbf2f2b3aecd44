"""Steps, as a task function and a caller see them."""
