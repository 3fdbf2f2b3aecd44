"""A FastAPI application whose routes and tasks share an asyncpg pool on one event loop."""
