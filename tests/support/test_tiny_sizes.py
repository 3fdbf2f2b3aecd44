"""Every size has a name by which `tiny_sizes` finds it, and shrinking it reaches the code."""

import re

import pytest

from rota.stores.redis.client import batched
from rota.stores.redis.script_loader import script
from rota.stores.redis.search import find
from rota.stores.sqlite.queries import query_statements
from support.tiny_sizes import EXEMPT, LUA, constants, sources, tiny_sizes

BARE_SIZES = {
    ".lua": r"""
        '(COUNT|LIMIT',\ [^,]+)'?,\ ([2-9]|\d\d)
        | \bfor\ .*,\ \d\d+\ do
        | (?<![\w\\%])(?<![*/%]\ )(?!\d+\ \*)(?!(5000|60000)\))\d{3,7}\b  # except units, and two margins in milliseconds
        | (\#\w+\ [<>]=?|math\.min\(.*,)\ \d\d\b
    """,
    ".sql": r"\b(limit|offset)\ ([2-9]|\d\d) | [<>]=?\ \d{3,7}\b",
    ".py": r"""
        \blimit\ \d\d | "limit":\ \d\d | "COUNT",\ b"\d
        | \b(range|batched|chunked|islice)\(.*,\ \d[\d_]+\)
    """,
}


@pytest.mark.parametrize("suffix", BARE_SIZES)
def test_the_stores_have_no_size_without_a_name(suffix: str) -> None:
    pattern = re.compile(BARE_SIZES[suffix], re.VERBOSE)
    bare = []
    for path, text in sources().items():
        if not path.startswith("stores/") or not path.endswith(suffix) or re.search(r"/migrations/|/schema\.sql$", path):
            continue
        for number, line in enumerate(text.splitlines(), 1):
            code = line.partition("-- ")[0]
            if pattern.search(code) and not LUA.match(line) and not re.match(r"local [A-Z_, ]+ = ['{]", line):
                bare.append(f"{path}:{number}: {code.strip()}")
    assert not bare, "make each of these numbers a constant, or in SQL a fragment:\n" + "\n".join(bare)


def test_every_exemption_names_a_constant() -> None:
    patterns = " ".join(EXEMPT.values()).split()
    assert [pattern for pattern in patterns if not any(each.matches(pattern) for each in constants())] == []


def test_sizes_shrink_in_every_language_and_are_restored() -> None:
    def are_tiny() -> list[bool]:
        return [
            find.MAX_PER_SCRIPT == 2,
            len(next(batched(range(5)))) == 2,
            b"'COUNT', 2)" in script("scan_by_state").text,
            "limit 2)" in str(query_statements()["waiting_queues"]),
        ]

    assert not any(are_tiny())
    with tiny_sizes("counts"):
        assert all(are_tiny())
    assert not any(are_tiny())
