"""Transfers in Redis."""
