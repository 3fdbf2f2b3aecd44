"""`Task.map`."""
