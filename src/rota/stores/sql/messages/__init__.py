"""Messages, signals and streams in SQL."""
