"""The version of Rota."""

__version__ = "0.8.0"
