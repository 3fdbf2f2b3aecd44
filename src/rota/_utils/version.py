"""The version of Rota."""

__version__ = "0.9.0"
