"""The retry policies for `@app.task(retry=…)`."""

from rota.rules.retry import Polynomial
from rota.rules.retry.policies import ByError, Exponential, Fixed, Never, Waits, never

__all__ = ["ByError", "Exponential", "Fixed", "Never", "Polynomial", "Waits", "never"]
