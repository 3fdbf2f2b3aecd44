"""A page that shows a draft while a job writes it, and lets a person approve it."""
