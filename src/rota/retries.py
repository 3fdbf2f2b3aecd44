"""The retry policies for `@app.task(retry=…)`."""

from rota.rules.policies import ByError, Exponential, Fixed, Never, Waits, never
from rota.rules.retry import Polynomial

__all__ = ["ByError", "Exponential", "Fixed", "Never", "Polynomial", "Waits", "never"]
