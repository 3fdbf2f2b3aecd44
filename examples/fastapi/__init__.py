"""A FastAPI application whose routes and tasks share an async SQLAlchemy engine on one event loop."""
