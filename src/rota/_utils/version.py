"""The version of Rota."""

__version__ = "0.4.0"
