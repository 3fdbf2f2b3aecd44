"""The version of Rota."""

__version__ = "0.6.0"
