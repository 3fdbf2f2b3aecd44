"""The version of Rota."""

__version__ = "0.3.0"
