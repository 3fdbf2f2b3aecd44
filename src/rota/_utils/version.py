"""The version of Rota."""

__version__ = "0.5.0"
