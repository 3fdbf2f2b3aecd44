"""The names under which steps are stored, and the comparison of a gather's calls with those that it enqueued."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from rota._utils.clock import SECOND, Micros
from rota._utils.lazy_modules import LazyModule

if TYPE_CHECKING:
    import base64
    import hashlib
else:
    base64 = LazyModule("base64")
    hashlib = LazyModule("hashlib")

ERROR = "error"
"""The tag of a step's caught error."""
SIGNAL = "signal"
"""The tag of a wait for a signal, whose link 1 is the signal or, with the outcome `cancelled`, its timeout."""
AGAIN = "again"
"""The tag that sets the names of a repeated wait for a signal apart from those of the first; see `wait_name`."""
GATHER = "gather"
"""The tag of the wait of a gather that has a timeout or fails fast."""
STREAM = "stream"
"""The tag of a stream, whose items are the links from 1 up."""
INBOX = "inbox"
"""The tag of the unread messages of one name; see `rota.rules.messages`."""
POSTED = "posted"
"""The tag of the record of a message's id. It belongs to no step."""
ENVELOPE = "envelope"
"""The tag of the `Envelope` of an unread message that was posted to a key. It has the number of that message."""
CONTINUED = "continued"
"""The tag of the record of where a job's streams stood when it last continued as new. It belongs to no step."""
SEEN = "seen"
"""The tag of a `rota.rules.steps.replay.Mark`."""
EXPECTS = "expects"
"""The tag of a mark that describes the type of a signal. It precedes the wait. The one with the highest number counts."""
REJECTED = "rejected"
"""The tag of a mark on a signal whose value did not fit its type. A manual retry drops both."""
ATTEMPT = "attempt"
"""The tag of a failed attempt of a step that has retries; see `rota.rules.steps.attempts`."""
SKIPPED = "skipped"
"""The tag of a record that a run went on without some saved steps. It belongs to no step."""
ONCE = "once"
"""The tag of a mark on a gather whose jobs run at most once. The other tags name the type of a value."""
_SEPARATOR = "\x1f"
"""A step's own name has no control characters."""
_DIGEST_LENGTH = 8
_DAY = 86_400


def stored_name(step: str, tag: str = "", number: int = 0) -> str:
    """Return the name of the link that holds a step's value or, with `ERROR`, the error of its call with this number."""
    return _SEPARATOR.join((step, tag, str(number))) if tag else step


def split_name(stored: str) -> tuple[str, str]:
    """Return the step and the tag of a stored name.

    >>> split_name(stored_name("ship", ERROR, 2)), split_name("ship")
    (('ship', 'error'), ('ship', ''))
    >>> split_name(wait_name("paid", 2)), split_name(wait_mark(wait_name("paid", 2), ERROR))
    (('paid', 'signal'), ('paid', 'again'))
    """
    step, _, rest = stored.partition(_SEPARATOR)
    tag = rest.partition(_SEPARATOR)[0]
    if tag == AGAIN and (own := rest.split(_SEPARATOR)[2]) != ERROR:  # the error itself is saved under the step's name
        return step, own
    return step, tag


def step_of(stored: str) -> str:
    """Return the step of a stored name, as `split_name` does."""
    return stored.partition(_SEPARATOR)[0]


def tag_of(stored: str) -> str:
    """Return the tag of a stored name, as `split_name` does."""
    rest = stored.partition(_SEPARATOR)[2]
    tag = rest.partition(_SEPARATOR)[0]
    return split_name(stored)[1] if tag == AGAIN else tag


def wait_name(signal: str, timeouts: int = 0) -> str:
    """Return the stored name of the wait for a signal that follows this many timeouts.

    To a store, each wait is for another signal, with its own marks. A signal goes to the first wait that has not timed out.
    """
    return stored_name(stored_name(signal, AGAIN, timeouts) if timeouts else signal, SIGNAL)


def timeouts_before(wait: str) -> int:
    """Return the number that `wait_name` was given."""
    parts = wait.split(_SEPARATOR)
    return int(parts[2]) if parts[1] == AGAIN else 0


def wait_mark(stored: str, tag: str) -> str:
    """Given the name of a wait for a signal or of a mark on it, return that of its link with this tag."""
    return stored_name(stored.rsplit(_SEPARATOR, 2)[0], tag)


def cancel_mark(wait: str, number: int) -> str:
    """Return the name of a mark that the task has cancelled a wait or, with an odd number, called it again.

    The name alone has the fact, so that a store can leave cancelled waits out of a listing.
    """
    return _SEPARATOR.join(("", SEEN, wait, str(number)))


def cancelled_waits(saved: Iterable[str]) -> set[str]:
    """Return the waits that were cancelled when the job was last suspended, given the stored names of all its steps.

    >>> cancelled_waits([cancel_mark("nap", 0), cancel_mark("doze", 0), cancel_mark("doze", 1), stored_name("", SEEN)])
    {'nap'}
    """
    prefix = stored_name("", SEEN).removesuffix("0")
    marks = Counter(name[len(prefix) :].rpartition(_SEPARATOR)[0] for name in saved if name.startswith(prefix))
    return {wait for wait, count in marks.items() if wait and count % 2}


def number_in(stored: str) -> int:
    """Return the number in a stored name that has a tag."""
    return int(stored.rpartition(_SEPARATOR)[2])


class Match(NamedTuple):
    """How the calls of a gather relate to its jobs."""

    positions: list[int]
    """For each call, the index of its job."""
    changed: bool = False
    """Whether an argument that differs in every call was ignored."""


def call_keys(calls: Iterable[Sequence[str]]) -> dict[str, int]:
    """Return the position of each call by its key: a digest of each value, and a number that tells equal calls apart."""
    return _positions("".join(map(_digest, call)) for call in calls)


def match_calls(saved: Mapping[str, int], calls: Sequence[Sequence[str]], now: Micros) -> Match | None:
    """Find the job of each call among the `saved` keys, or return `None` if a call has none. A call is a list of JSON values.

    An argument that differs in every call is ignored if it is within a day of `now`, or if it is no fraction and the other
    arguments still tell the calls apart. Jobs that pass the current time or a request id rely on that.

    >>> saved = call_keys([['"bo"'], ['"cy"']])
    >>> match_calls(saved, [['"cy"'], ['"bo"']], 0).positions, match_calls(saved, [['"abe"'], ['"bo"']], 0)
    ([1, 0], None)
    """
    keys = call_keys(calls)
    if keys.keys() <= saved.keys():
        return Match([saved[key] for key in keys])
    old = [_split(key) for key in sorted(saved, key=saved.__getitem__)]
    new = [_split(key) for key in keys]
    if len(old) != len(new) or len(widths := set(map(len, old + new))) != 1:
        return None
    columns = range(widths.pop())
    stable = [at for at in columns if not {call[at] for call in old}.isdisjoint(call[at] for call in new)]
    before, after = (_positions("".join(call[at] for at in stable) for call in side) for side in (old, new))
    distinct = len(after) > 1 and all(key.endswith(".0") for key in after)
    changed = [_plain(call[at]) for call in calls for at in columns if at not in stable]
    ignored = all(_is_today(value, now / SECOND) or (distinct and not isinstance(value, float)) for value in changed)
    return Match([before[key] for key in after], True) if before.keys() == after.keys() and ignored else None


def changed_values(saved: Iterable[str], calls: Sequence[Sequence[str]]) -> list[int]:
    """Return the positions in a call at which the calls have other values than those of the `saved` keys, in any order.

    It returns none if the number of calls or of their values differs.

    >>> changed_values(call_keys([['"bo"', "1"], ['"cy"', "2"]]), [['"cy"', "2"], ['"bo"', "9"]])
    [1]
    """
    old, new = list(map(_split, saved)), list(map(_split, call_keys(calls)))
    if len(old) != len(new) or len(widths := set(map(len, old + new))) != 1:
        return []
    return [at for at in range(widths.pop()) if sorted(call[at] for call in old) != sorted(call[at] for call in new)]


def _positions(digests: Iterable[str]) -> dict[str, int]:
    seen: Counter[str] = Counter()
    positions = {}
    for position, digest in enumerate(digests):
        positions[f"{digest}.{seen[digest]}"] = position
        seen[digest] += 1
    return positions


def _digest(value: str) -> str:
    return base64.urlsafe_b64encode(hashlib.blake2b(value.encode(), digest_size=_DIGEST_LENGTH * 3 // 4).digest()).decode()


def _split(key: str) -> list[str]:
    digests = key.partition(".")[0]
    return [digests[at : at + _DIGEST_LENGTH] for at in range(0, len(digests), _DIGEST_LENGTH)]


def _plain(text: str) -> object:
    """Return a value, or the value of a record's field."""
    value = msgspec.json.decode(text)
    return next(iter(value.values())) if isinstance(value, dict) and len(value) == 1 else value


def _is_today(value: object, now: float) -> bool:
    """Return whether a value is within a day of `now`, as a Unix time in any unit or as an ISO 8601 date with a time."""
    with suppress(ValueError, OverflowError, OSError):
        if isinstance(value, int | float):
            return any(abs(value / 1000**unit - now) < _DAY for unit in range(4))
        if isinstance(value, str) and ":" in value:
            return abs(datetime.fromisoformat(value).timestamp() - now) < _DAY
    return False
