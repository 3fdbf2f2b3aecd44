"""Transfers in SQL."""
