"""The retry policy protocol and the default backoff.

A policy takes the number of the failed attempt (from 1), the error, and a random draw in [0, 1) for jitter. It returns a delay
in microseconds, or `None` for no retry. No delay exceeds the policy's cap, or a century.
"""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from typing import Protocol

from rota._utils.clock import LONGEST, SECOND, Micros, to_duration
from rota._utils.clock import Duration as Duration
from rota._utils.text import safe_repr
from rota.errors import ConfigError, RotaError

MONTH = 30 * 86_400.0


class RetryPolicy(Protocol):
    """The interface of a retry policy. `dice`, a released parameter name, is the random draw for jitter."""

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros | None:
        """Return the delay before the next attempt, in microseconds, or `None` for no retry. May raise `BadWait`."""


class BadWait(RotaError):
    """A user's retry function returned no valid delay. The job waits for `fallback`, the default policy's delay, instead."""

    def __init__(self, message: str, fallback: Micros) -> None:
        super().__init__(message)
        self.fallback = fallback


@dataclass(frozen=True)
class Polynomial:
    """Polynomial backoff, the default: `attempt ** power + plus` seconds, which is 3, 18, 83, 258, … by default.

    This is Rails' `polynomially_longer` without its jitter. `jitter=0.2` varies each delay by up to 20 % either way.

    >>> [Polynomial().wait(attempt, ValueError(), 0.5) // 1_000_000 for attempt in (1, 2, 3, 4)]
    [3, 18, 83, 258]
    """

    _: KW_ONLY
    power: float = 4
    plus: Duration = 2
    jitter: float = 0.0
    cap: Duration = MONTH

    def __post_init__(self) -> None:
        check_durations("Polynomial", plus=self.plus, cap=self.cap)
        if isinstance(self.power, bool) or not isinstance(self.power, int | float) or not self.power >= 0:
            raise ConfigError(f"Polynomial(power={self.power!r}): delays must not shrink, so power must be a number, 0 or more")
        check_jitter("Polynomial", self.jitter)

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros:
        try:
            seconds = max(1, attempt) ** self.power + in_seconds(self.plus)
        except OverflowError:
            seconds = in_seconds(self.cap)
        return jittered(seconds, self.jitter, dice, in_seconds(self.cap))


def jittered(seconds: float, jitter: float, draw: float, cap: float = LONGEST / SECOND) -> Micros:
    """Apply jitter to a delay. The result never exceeds the cap, and a positive delay stays positive."""
    if seconds <= 0:
        return 0
    spread = min(seconds, cap, LONGEST / SECOND) * (1 + jitter * (2 * draw - 1))
    return max(1, min(to_duration(spread, "wait"), to_duration(cap, "cap")))


def in_seconds(length: Duration) -> float:
    return length if isinstance(length, int | float) else to_duration(length, "wait") / SECOND


def check_durations(policy: str, **numbers: Duration) -> None:
    """Raise `ConfigError`, naming the policy and the setting, if a value is not a valid duration."""
    for name, number in numbers.items():
        to_duration(number, f"{policy}: {name}")


def check_jitter(policy: str, jitter: float) -> None:
    """Raise `ConfigError` if the policy's jitter is not a number from 0 to 1."""
    if isinstance(jitter, bool) or not isinstance(jitter, int | float) or not 0 <= jitter <= 1:
        raise ConfigError(
            f"{policy}(jitter={safe_repr(jitter)}): pass a fraction from 0 to 1; 0.2 varies delays by 20 % either way"
        )


DEFAULT: RetryPolicy = Polynomial()
"""The policy of tasks that do not set one."""
