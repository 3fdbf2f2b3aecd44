"""How long tests wait."""

PATIENCE = 55.0
"""Seconds to wait for something that should happen at once. Only a failing test waits so long.

It stays under a minute, after which a lease expires and Rota's periodic checks repair what a bug has missed.
"""
