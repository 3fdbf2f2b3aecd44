"""Repeats the health check, and sends its problems to chat services and pagers. `rota check --watch` runs it."""
