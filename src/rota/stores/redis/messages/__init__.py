"""Messages, signals and streams in Redis."""
