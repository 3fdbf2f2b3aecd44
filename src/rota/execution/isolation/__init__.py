"""Runs isolated tasks in processes of their own."""
