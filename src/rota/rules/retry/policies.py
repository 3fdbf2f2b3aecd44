"""The other retry policies, and the shorthands that `retry=` accepts. See `rota.rules.retry` for the protocol."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from datetime import timedelta

from rota._utils.clock import Micros, to_duration, to_time_left
from rota._utils.durations import format_duration
from rota._utils.signatures import read_signature
from rota._utils.text import safe_repr
from rota.codec import clean, failure_of
from rota.errors import ConfigError
from rota.rules.retry import (
    DEFAULT,
    BadWait,
    Duration,
    Polynomial,
    RetryPolicy,
    check_durations,
    check_jitter,
    in_seconds,
    jittered,
)

WaitFunction = Callable[[int, BaseException], Duration | None]
"""A user's retry function. It returns the delay in seconds or as a `timedelta`, or `None` for no retry."""

_MAX_LIKELY_RETRIES = 10


@dataclass(frozen=True)
class Exponential:
    """Exponential backoff: `base * factor ** (attempt - 1)` seconds, at most `cap`. By default 1, 2, 4, 8, … up to an hour.

    >>> [Exponential(factor=10).wait(attempt, ValueError(), 0.5) // 1_000_000 for attempt in (1, 2, 3, 4, 5)]
    [1, 10, 100, 1000, 3600]
    """

    base: Duration = 1.0
    _: KW_ONLY
    factor: float = 2.0
    cap: Duration = 3600.0
    jitter: float = 0.0

    def __post_init__(self) -> None:
        check_durations("Exponential", base=self.base, cap=self.cap)
        check_jitter("Exponential", self.jitter)
        if isinstance(self.factor, bool) or not isinstance(self.factor, int | float) or not self.factor >= 1:
            raise ConfigError(
                f"Exponential(factor={safe_repr(self.factor)}): delays must not shrink, so factor must be 1 or more"
            )

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros:
        base, cap = in_seconds(self.base), in_seconds(self.cap)
        try:
            seconds = base * float(self.factor) ** (max(1, attempt) - 1) if base else 0.0
        except OverflowError:
            seconds = cap
        return jittered(seconds, self.jitter, dice, cap)


@dataclass(frozen=True)
class Fixed:
    """The same delay before every retry, in seconds or as a `timedelta`.

    >>> Fixed(5).wait(1, ValueError(), 0.5)
    5000000
    """

    seconds: Duration
    _: KW_ONLY
    jitter: float = 0.0

    def __post_init__(self) -> None:
        to_duration(self.seconds, "Fixed: seconds")
        check_jitter("Fixed", self.jitter)

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros:
        return jittered(in_seconds(self.seconds), self.jitter, dice)


@dataclass(frozen=True)
class Waits:
    """A list of delays, one for each retry. The last one repeats.

    >>> [Waits((1, 5, 30)).wait(attempt, ValueError(), 0.5) // 1_000_000 for attempt in (1, 2, 3, 4)]
    [1, 5, 30, 30]
    """

    seconds: Sequence[Duration]
    _: KW_ONLY
    jitter: float = 0.0

    def __post_init__(self) -> None:
        if isinstance(self.seconds, str) or not isinstance(self.seconds, Sequence) or not self.seconds:
            raise ConfigError(f"Waits({self.seconds!r}): pass at least one delay, for example Waits((1, 5, 30))")
        object.__setattr__(self, "seconds", tuple(self.seconds))
        for index, seconds in enumerate(self.seconds):
            to_duration(seconds, f"Waits: seconds[{index}]")
        check_jitter("Waits", self.jitter)

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros:
        index = min(max(1, attempt), len(self.seconds)) - 1
        return jittered(in_seconds(self.seconds[index]), self.jitter, dice)


@dataclass(frozen=True)
class Never:
    """Never retry."""

    def wait(self, attempt: int, error: BaseException, dice: float) -> None:
        return None


never = Never()


@dataclass(frozen=True)
class ByError:
    """Select a policy by exception class. The most specific matching class wins.

    >>> policy = ByError({OSError: Fixed(60), TimeoutError: Fixed(5), ValueError: never})
    >>> policy.wait(1, TimeoutError(), 0.5), policy.wait(1, ValueError(), 0.5), policy.wait(1, KeyError(), 0.5)
    (5000000, None, 3000000)
    """

    cases: Mapping[type[BaseException], object]
    otherwise: object = field(default_factory=Polynomial)

    def __post_init__(self) -> None:
        policies = {}
        for kind, given in self.cases.items():
            if not (isinstance(kind, type) and issubclass(kind, BaseException)):
                raise ConfigError(f"retry: {kind!r} is not an exception class: use classes as keys, as in {{TimeoutError: 5}}")
            policies[kind] = policy_of(given)
        object.__setattr__(self, "cases", policies)
        object.__setattr__(self, "otherwise", policy_of(self.otherwise))

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros | None:
        policy = next((self.cases[kind] for kind in type(error).__mro__ if kind in self.cases), self.otherwise)
        return policy.wait(attempt, error, dice)  # type: ignore[attr-defined, no-any-return]


@dataclass(frozen=True)
class FunctionPolicy:
    """A policy that calls a user's function. Its result is validated: see `BadWait`.

    >>> FunctionPolicy(lambda attempt, error: 10 * attempt).wait(3, ValueError(), 0.5)
    30000000
    """

    function: WaitFunction

    def __post_init__(self) -> None:
        if inspect.iscoroutinefunction(self.function):
            raise ConfigError(f"retry={self.function!r} is a coroutine function: pass a synchronous function")
        try:
            read_signature(self.function).bind(1, ValueError())
        except TypeError as error:
            raise ConfigError(f"retry={self.function!r} cannot be called with (attempt, error): {error}") from error
        except ValueError:
            return  # a C function without an inspectable signature

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros | None:
        try:
            result = self.function(attempt, error)
            return None if result is None else to_time_left(result, "its return value")
        except Exception as problem:
            failure = failure_of(problem)
            raise BadWait(
                f"the retry function {getattr(self.function, '__qualname__', 'given')} returned no valid delay "
                f"({failure.type}: {clean(failure.message, 300)}); using the default policy's delay",
                fallback=Polynomial().wait(attempt, error, dice),
            ) from problem


def retry_mistake(given: object, default_attempts: int | None) -> str | None:
    """Describe how a `retry` would be misread. `default_attempts` is `None` if `max_attempts` is set."""
    if default_attempts and type(given) is int and given <= _MAX_LIKELY_RETRIES:
        return (
            f'retry={given} is a delay in seconds, not a number of retries: write retry="{given}s" for that delay, or '
            f"replace it with max_attempts={given + 1} for {given or 'no'} {'retry' if given == 1 else 'retries'}"
        )
    for policy in _policies_in(policy_of(given)):
        if isinstance(policy, Waits) and default_attempts and (delays := len(policy.seconds)) >= default_attempts:
            return (
                f"retry has {delays} delays, but {default_attempts} attempts use only the first {default_attempts - 1}: "
                f"add max_attempts={delays + 1}"
            )
        if isinstance(policy, Exponential):
            base, cap = in_seconds(policy.base), in_seconds(policy.cap)
            if base > cap or base == cap == policy.cap == Exponential.cap:
                return (
                    f"Exponential({safe_repr(policy.base)}) would always wait {format_duration(cap)}, which is its cap: pass "
                    "a larger cap, or use Fixed"
                )
    return None


def _policies_in(policy: object) -> Iterator[object]:
    if isinstance(policy, ByError):
        for each in (*policy.cases.values(), policy.otherwise):
            yield from _policies_in(each)
    else:
        yield policy


def policy_of(given: object) -> RetryPolicy:
    """Return the policy for a value of `retry=`.

    The value is a policy, a duration, a list of durations, a dict by exception class, a function of
    `(attempt, error)`, `None` or `False` for no retries, `True` for the default. Raises `ConfigError` for anything else.

    >>> policy_of([1, 5, 30])
    Waits(seconds=(1, 5, 30), jitter=0.0)
    """
    match given:
        case Polynomial() | Exponential() | Fixed() | Waits() | Never() | ByError() | FunctionPolicy():
            return given
        case None | False:
            return never
        case True:
            return DEFAULT
        case int() | float() | timedelta():
            return Fixed(given)
        case str():
            to_duration(given, "retry")
            return Fixed(given)
        case list() | tuple():
            return Waits(given)
        case Mapping():
            return ByError(given)
        case type():
            raise ConfigError(f"retry={given.__qualname__} is a class: pass an instance, or {{Error: 5}} for a delay by error")
        case _ if callable(given):
            return FunctionPolicy(given)
    raise ConfigError(
        f"retry={given!r} is not a retry policy: pass a policy, seconds, a list of seconds, a dict by exception class, "
        "a function of (attempt, error), or None for no retries"
    )
