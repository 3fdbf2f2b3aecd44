"""The version of Rota."""

__version__ = "0.11.0"
