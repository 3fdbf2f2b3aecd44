"""Each Lua script includes the prelude definitions that it needs, and works on old and clustered servers."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from rota.stores.redis.script_loader import _guards, script, script_files
from support.redis_servers import RedisServer, serving

FILES = script_files()
NAMES = sorted(FILES)
GIVEN = frozenset({"KEYS", "ARGV", "ipairs", "next", "pairs", "tonumber", "type", "select", "unpack"})
"""What Lua and the server bring, of what is not named behind a dot or a colon."""
WORDS = frozenset({"function", "and", "or", "not", "if", "return", "in", "while"})
USED = re.compile(r"(?<![\w.:])([A-Z][A-Z_]+|(?:[A-Z]\w+\.)?[a-z_]+(?=\())(?!\w)")
"""A constant, or a function that is called."""
MADE = (r"local (?:function )?([\w, ]+)", r"^function ([\w.]+)", r"function [\w.]*\(([\w, .]*)\)", r"for ([\w, ]+?) (?:in|=)")
"""Names that are made, with commas between."""
NEWER = ("SINTERCARD", "ZMPOP", "LMPOP", "FCALL", "EXPIRETIME", "ZRANDMEMBER.*WITHVALUES", "HEXPIRE", "OBJECT FREQ")
"""Commands that Redis 6.2 does not know."""


@pytest.fixture(scope="module", params=["redis-6.2", "valkey-9.1"])
def server(request: pytest.FixtureRequest) -> Iterator[RedisServer]:
    with serving(request.param) as server:
        yield server


def test_redis_loads_each_script_under_the_digest_of_its_text(server: RedisServer) -> None:
    with server.client() as client:
        for name in NAMES:
            print(name)  # the server's error does not name the script
            assert client.script_load(script(name).text) == script(name).digest.decode()


@pytest.mark.slow
def test_a_script_defines_every_name_before_using_it() -> None:
    """Lua would treat an undefined name as a global variable, and fail only when it reaches that line."""
    assert {name: lacking for name in NAMES if (lacking := unmade(script(name).text.decode()))} == {}


def test_recording_successes_defines_few_functions() -> None:
    """The server creates each of them on every call."""
    first_stage = script("finish_and_claim").text.decode().partition("return done(")[0]
    assert len(re.findall(r"^(?:local )?function", first_stage, re.MULTILINE)) <= 35


def test_scripts_stay_far_below_the_limit_of_200_local_variables() -> None:
    """Put new functions into a table, as in `links.lua`."""
    for name in NAMES:
        lines = re.findall(r"^local (?:function )?([\w, ]+)", script(name).text.decode(), re.MULTILINE)
        assert len(re.findall(r"\w+", " ".join(lines))) <= 160, name


@pytest.mark.parametrize("name", [name for name in NAMES if "\n-- stage: " in FILES[name].read_text()])
def test_a_script_with_stages_defines_each_name_once(name: str) -> None:
    """A later stage's prelude would otherwise see the script's own variable."""
    lines = re.findall(r"^local (?:function )?([\w, ]+)", script(name).text.decode(), re.MULTILINE)
    names = re.findall(r"\w+", " ".join(lines))
    assert sorted(names) == sorted(set(names))


def test_the_check_for_undefined_names_finds_variables_and_functions() -> None:
    assert unmade("local known = 1\nreturn known + UNKNOWN + unknown(known)") == ["UNKNOWN", "unknown"]
    assert unmade("function Links.load() end\nreturn Links.load() + Links.save()") == ["Links.save"]


def test_every_key_begins_with_the_stores_prefix() -> None:
    for name in NAMES:
        text = script(name).text.decode()
        assert "KEYS[2]" not in text, name
        assert not re.search(r"call\('(?!INFO')[A-Z]+', '", _code(text, keeps_texts=True)), name  # INFO takes no key
        assert not [command for command in NEWER if re.search(f"'{command}'", text)], name


@pytest.mark.parametrize("line", ["-- Read-only.", "-- flags: ", "-- flags: readonly", "-- flags: read-only, fast", ""])
def test_a_script_without_known_flags_in_its_first_line_is_refused(line: str) -> None:
    with pytest.raises(ValueError, match=r"get\.lua must start with '-- flags: '"):
        _guards("get", f"{line}\n-- flags: none\nreturn 1")


@pytest.mark.slow
def test_only_flags_remove_the_guards_of_a_script() -> None:
    assert _guards("get", "-- flags: none\n-- Read-only. Allocates memory.") == {"lock_error", "oom_bypass"}
    assert _guards("get", "-- flags: allocates-memory\n") == {"lock_error"}
    assert _guards("get", "-- flags: allocates-memory, skips-transfer-lock\n") == set()


def unmade(text: str) -> list[str]:
    """What a script uses and neither makes before nor is given, in the order of the letters."""
    made = set(GIVEN)
    lacking = set[str]()
    for line in _code(text).splitlines():
        made |= {word for way in MADE for names in re.findall(way, line) for word in re.findall(r"[\w.]+", names)}
        lacking |= set(USED.findall(line)) - made - WORDS
    return sorted(lacking)


def _code(text: str, keeps_texts: bool = False) -> str:
    """A script without comments, and without what is in quotation marks."""
    bare = re.sub(r"--[^\n]*", "", text)
    return bare if keeps_texts else re.sub(r"'(?:\\.|[^'\\])*'", "''", bare)
