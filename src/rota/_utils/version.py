"""The version of Rota."""

__version__ = "0.13.0"
