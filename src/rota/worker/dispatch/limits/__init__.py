"""Claims and starts jobs under concurrency and rate limits."""
