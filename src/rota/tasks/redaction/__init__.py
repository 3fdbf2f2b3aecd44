"""Hides secret values."""
