"""Loads Lua scripts, prepending to each the parts of the prelude that it uses."""

from __future__ import annotations

import re
from functools import cache
from hashlib import sha1
from pathlib import Path

from msgspec import Struct

_FOLDER = Path(__file__).with_name("scripts")

_PRELUDE = (
    *("base", "write_buffer", "waitlists", "counters", "partitions", "finalize", "links", "jobs"),
    *("claims", "workers", "gates", "dependencies", "transitions", "settle", "new_jobs"),
    *("expiry", "limits", "handover", "search", "repair", "schedules", "history"),
    "skipping",
)
"""The prelude files in dependency order."""

_COMMENT = re.compile(r"--[^\n]*\n?")
_DEFINITION = re.compile(r"^local (?:function )?(\w+(?:, \w+)*)", re.MULTILINE)
"""Matches the names that a prelude block defines."""
_NUMBERS = re.compile(r"^local ([A-Z_]+(?:, [A-Z_]+)*) = (\d+(?:, \d+)*)(?: --.*)?$", re.MULTILINE)
"""Matches a definition of integer constants."""
_CONSTANT = re.compile(r"--.*|'(?:\\.|[^'\\])*'|\b[A-Z_]+\b")
"""Matches the name of a constant. It also matches comments and strings, so that names in those are passed over."""
_IMPLICIT = {
    "lock_error": ("Read-only.", "Runs under a transfer lock.", "Checks the transfer lock itself."),
    "oom_bypass": ("Read-only.", "Allocates memory."),
}
"""Prelude names that every script gets, unless its comments contain one of these markers."""


class Script(Struct, frozen=True):
    """An assembled script, as it is sent to the server."""

    name: str
    text: bytes
    digest: bytes
    """The SHA-1 by which the server knows the script, as 40 hexadecimal digits."""


@cache
def script(name: str) -> Script:
    """Assemble the script in the file of this name."""
    own = (_FOLDER / f"{name}.lua").read_text("utf-8")
    text = _inline_numbers(f"{_prelude_for(own)}\n\n{own}").encode()
    return Script(name, text, sha1(text, usedforsecurity=False).hexdigest().encode())


def _inline_numbers(text: str) -> str:
    """Replace integer constants by their values, because Lua allows a script only 200 local variables."""
    values: dict[str, str] = {}
    for names, numbers in _NUMBERS.findall(text):
        values.update(zip(names.split(", "), numbers.split(", "), strict=True))
    return _CONSTANT.sub(lambda found: values.get(found[0], found[0]), _NUMBERS.sub("", text))


def _prelude_for(text: str) -> str:
    """Return the prelude blocks that a script uses, directly or through other blocks.

    The server evaluates the prelude on every call. All of it would take a quarter of the time of a single insert.
    """
    head, first, *blocks = _blocks()
    words = set(re.findall(r"\w+", _COMMENT.sub("", text)))
    flattened = " ".join(text.replace("\n--", "\n").split())  # a marker may span lines
    implicit = {name for name, unless in _IMPLICIT.items() if not any(marker in flattened for marker in unless)}
    needed = []
    for block in reversed(blocks):
        code = _COMMENT.sub("", block)
        defined = {name for names in _DEFINITION.findall(code) for name in re.findall(r"\w+", names)}
        if defined & (words | implicit):
            needed.append(block)
            words.update(re.findall(r"\w+", code))
    return "\n\n".join([head, first, *reversed(needed)])


@cache
def _blocks() -> list[str]:
    parts = [(_FOLDER / "prelude" / f"{name}.lua").read_text("utf-8") for name in _PRELUDE]
    return [block for part in parts for block in part.strip("\n").split("\n\n")]


def load_command(script: Script) -> bytes:
    """Return the command that loads a script into the server."""
    return command(b"SCRIPT", b"LOAD", script.text)


def evalsha_prefix(script: Script, base: bytes, argument_count: int) -> bytes:
    """Return the start of a script's EVALSHA command, to be followed by `argument_count` arguments.

    The key base carries the hash tag by which a cluster routes the call.
    """
    own = bulk_strings(b"EVALSHA", script.digest, b"1", base)
    return b"*%d\r\n%b" % (4 + argument_count, own)


def command(*arguments: bytes) -> bytes:
    """Encode a command in the Redis protocol."""
    return b"*%d\r\n%b" % (len(arguments), bulk_strings(*arguments))


def bulk_strings(*arguments: bytes) -> bytes:
    """Encode arguments as bulk strings of the Redis protocol."""
    return b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in arguments])
