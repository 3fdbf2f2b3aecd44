"""The version of Rota."""

__version__ = "0.7.0"
