"""Loads Lua scripts, prepending to each the parts of the prelude that it uses.

The prelude is the code that scripts share. It is split at empty lines into *blocks*, and a script gets only the blocks that
define names it uses. A *guard* is a block that a script gets without naming it, such as the check of the transfer lock.
"""

from __future__ import annotations

import re
from functools import cache
from hashlib import sha1
from pathlib import Path

from msgspec import Struct

from rota.stores.redis.records import OPTIONS
from rota.stores.shared.package_files import package_files

_PACKAGE = Path(__file__).parent

_PRELUDE = (
    *("base", "write_buffer", "waitlists", "counters", "partitions", "turns", "finalize", "links"),
    *("lasting_keys", "unread", "jobs"),
    *("claims", "workers", "gates", "dependencies", "transitions", "batches", "settle", "new_jobs", "messages"),
    *("expiry", "limits", "handover", "search", "repair", "schedules", "history"),
    *("skipping", "rotation", "continuations"),
)
"""The prelude files in dependency order."""

_NO_CODE = re.compile(r"--.*|'(?:\\.|[^'\\])*'")
"""Matches a comment or a string."""
_DEFINITION = re.compile(r"^(?:local function|local|function) ([\w.]+(?:, \w+)*)", re.MULTILINE)
"""Matches the names that a prelude block defines: locals, and functions in tables such as `Links.load`."""
_CAPITAL = r"[A-Z](?<!\w.)"
"""Matches a capital letter that begins a word.

The lookbehind rejects a letter that follows a word character. A pattern that begins with a word boundary would be much slower.
"""
_MEMBER = re.compile(rf"{_CAPITAL}\w+\.\w+")
"""Matches the name of a function in a table."""
_VALUE = re.compile(r"\d+|(?:base \.\. )?'[^']*'")
"""Matches an integer, a string or the name of a key."""
_CONSTANTS = re.compile(
    rf"\nlocal ([A-Z][A-Z_]*(?:, [A-Z][A-Z_]*)*) = ((?:(?:{_VALUE.pattern})(?:, |(?= --|$)))+)(?: --.*)?$", re.MULTILINE
)
"""Matches a line that defines upper-case constants whose values all match `_VALUE`, and the line break before it."""
_CONSTANT = re.compile(rf"{_NO_CODE.pattern}|{_CAPITAL}[A-Z_]*\b")
"""Matches the name of a constant. It also matches comments and strings, so that names in those are passed over."""
_STAGE = re.compile(r"^(?=-- stage: )", re.MULTILINE)
"""Matches the start of a *stage*, which is a later part of a script.

The blocks that only a stage needs are placed just before it, so a call that returns earlier does not evaluate them.
"""
_CALL = re.compile(r"\bcall\((?:'([A-Z]+)')?")
"""Matches a call of a command, and its name if that is a literal."""
_GUARDS = frozenset({"lock_error", "oom_bypass"})
"""The guards, each by the name that its block defines. A script gets every guard that its flags do not leave out."""
_FLAGS = {"none": (), "read-only": _GUARDS, "skips-transfer-lock": ("lock_error",), "allocates-memory": ("oom_bypass",)}
"""The flags that a script may declare in its first line, each with the guards that it leaves out."""


class Script(Struct, frozen=True):
    """An assembled script, as it is sent to the server."""

    name: str
    text: bytes
    digest: bytes
    """The SHA-1 by which the server knows the script, as 40 hexadecimal digits."""


_assembled: dict[str, Script] = {}
"""The scripts that this process has assembled, by digest."""


@cache
def script(name: str) -> Script:
    """Assemble the script in the file of this name."""
    source = script_files()[name].read_text("utf-8")
    guards = _guards(name, source)
    parts = _blocks()[:2]  # every script begins with the opening comment and the block that reads its input
    for stage in _STAGE.split(source):
        parts += [block for block in _prelude_for(stage, guards) if block not in parts]
        parts.append(stage)
    text = _inline_constants("\n\n".join(parts)).encode()
    digest = sha1(text, usedforsecurity=False).hexdigest()
    return _assembled.setdefault(digest, Script(name, text, digest.encode()))


@cache
def script_files() -> dict[str, Path]:
    """Return the file of each script, by name. Scripts are in the features' folders, and shared code is in `prelude`."""
    return {file.stem: file for file in package_files(_PACKAGE, "*/*.lua")}


def commands_at(digest: str, line: int) -> list[str]:
    """Return the commands that a line of an assembled script calls. The list is empty if a command's name is not a literal.

    The server's errors give the digest and the line, but often not the command.
    """
    found = _assembled.get(digest)
    if found is None:
        return []
    source_line = b"".join(found.text.split(b"\n")[line - 1 : line]).decode()  # empty if there is no such line
    names = _CALL.findall(source_line)
    return list(dict.fromkeys(names)) if all(names) else []


def _guards(name: str, text: str) -> frozenset[str]:
    """Return the guards that a script needs: all except those that the flags in its first line leave out."""
    before, _, declared = text.partition("\n")[0].partition("-- flags: ")
    flags = declared.split(", ")
    if before or not _FLAGS.keys() >= set(flags):
        raise ValueError(f"{name}.lua must start with '-- flags: ' and a comma-separated list of: {', '.join(_FLAGS)}")
    return _GUARDS.difference(*(_FLAGS[flag] for flag in flags))


def _inline_constants(text: str) -> str:
    """Replace constants by their values, because Lua allows a script only 200 local variables."""
    values: dict[str, str] = {}
    for names, defined in _CONSTANTS.findall(text):
        expressions = [value if value.isdigit() else f"({value})" for value in _VALUE.findall(defined)]
        values.update(zip(names.split(", "), expressions, strict=True))
    without_definitions = _CONSTANTS.sub("\n", text)
    return _CONSTANT.sub(lambda found: values.get(found[0], found[0]), without_definitions)


def _prelude_for(text: str, guards: frozenset[str]) -> list[str]:
    """Return the prelude blocks that a script uses, directly or through other blocks.

    The first two blocks are not included, because every script gets them. Unused blocks are left out because the server
    evaluates the prelude on every call: the whole prelude would take a quarter of the time of a single insert.
    """
    words = set(_names_in(text))
    needed = []
    # A block uses only earlier blocks, so one backward pass finds all indirect uses.
    for block in reversed(_blocks()[2:]):
        defined = _defined_in(block)
        if not defined.isdisjoint(words) or defined & guards:
            needed.append(block)
            words |= _names_in(block)
    return needed[::-1]


@cache
def _defined_in(block: str) -> frozenset[str]:
    return frozenset(name for names in _DEFINITION.findall(_code(block)) for name in names.split(", "))


@cache
def _names_in(text: str) -> frozenset[str]:
    """Return the names that code may use. `Links.load` uses `Links`, but not the local `load`."""
    code = _code(text)
    members = _MEMBER.findall(code)
    tables = (member.partition(".")[0] for member in members)
    return frozenset({*members, *tables, *re.findall(r"\w+", _MEMBER.sub("", code))})


def _code(text: str) -> str:
    return _NO_CODE.sub("", text)


@cache
def _blocks() -> list[str]:
    """Return all prelude blocks in dependency order, with the placeholder for `records.OPTIONS` filled in."""
    files = {file.stem: file for file in package_files(_PACKAGE, "*/prelude/*.lua")}
    options = ", ".join(f"['{name}'] = {number}" for name, number in OPTIONS.items())
    parts = [files[name].read_text("utf-8").replace("--[[OPTIONS]]", options) for name in _PRELUDE]
    return [block for part in parts for block in part.strip("\n").split("\n\n")]


def load_command(script: Script) -> bytes:
    """Return the command that loads a script into the server."""
    return command(b"SCRIPT", b"LOAD", script.text)


def evalsha_prefix(script: Script, base: bytes, argument_count: int) -> bytes:
    """Return the start of a script's EVALSHA command, to be followed by `argument_count` arguments.

    `base` is the start of every key of the store, and the only key that the command declares. It contains the hash tag by which
    a cluster routes the call.
    """
    first_four = bulk_strings(b"EVALSHA", script.digest, b"1", base)
    return b"*%d\r\n%b" % (4 + argument_count, first_four)


def command(*arguments: bytes) -> bytes:
    """Encode a command in the Redis protocol."""
    return b"*%d\r\n%b" % (len(arguments), bulk_strings(*arguments))


def bulk_strings(*arguments: bytes) -> bytes:
    """Encode arguments as bulk strings of the Redis protocol."""
    return b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in arguments])
