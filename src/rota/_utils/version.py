"""The version of Rota."""

__version__ = "0.14.0"
