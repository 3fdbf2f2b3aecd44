"""The registry of hooks, and the calls of those around an enqueue."""
