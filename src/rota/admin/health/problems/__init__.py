"""The problems of a health check. `kinds` lists them all, and each other module has the reads and rules for some."""
