"""The version of Rota."""

__version__ = "0.10.0"
