"""The version of Rota."""

__version__ = "0.12.0"
