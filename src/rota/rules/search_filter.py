"""Derives from a search what a store can test on a job's stored text. Every job that the search matches passes that test."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import cache, lru_cache

from rota.codec.pending import Pending
from rota.model.queries import MAX_PATTERNS, TextFilter, TextPattern
from rota.rules.error_groups import PUBLIC_NAMES
from rota.rules.search import Query, Term, may_be_id

_MAX_LETTERS = 24
_BREAK = re.compile(r'["\\/\x00-\x1f\x7f\ud800-\udfff]|: ')
"""What JSON may escape without `\\u`, and what joins two stored texts in the one that a search reads."""
_IN_FLOAT = re.compile(r"-?\d*\.?\d*(?:e[+-]?\d*)?|\+\d*", re.IGNORECASE)
_IN_UUID = re.compile(r"[0-9a-f]{0,8}(?:-[0-9a-f]{4}){0,3}-[0-9a-f]{0,12}", re.IGNORECASE)
_LAST_CASED = 0x1FFFF
_PENDING = f"{Pending()!r}\n<outputs of 1 job>\n<outputs of 1 jobs>"


def text_filter(query: Query, parameters: Iterable[str] = ()) -> TextFilter | None:
    """Return the filter for a search, unless none can help. A search also reads the names of positional `parameters`.

    >>> from rota.rules.search import parse_query
    >>> text_filter(parse_query("customer=ada Bo")).patterns
    (('a', 'd', 'a'), ('Bb', 'Oo'))
    """
    unstored = "\n".join((*parameters, *PUBLIC_NAMES.values(), "NaN", "-Infinity"))
    found = [
        _pattern(part[-_MAX_LETTERS:], ignore_case=bool(term.pattern.flags & re.IGNORECASE))
        for term in query.terms
        for part in _parts(term)
        if part and not _is_in(part, unstored) and (part.isdigit() or not _is_in(re.sub(r"[\d,]+", "1", part), _PENDING))
    ]
    return TextFilter(tuple(sorted(dict.fromkeys(found), key=len, reverse=True)[:MAX_PATTERNS])) if found else None


def _parts(term: Term) -> Iterator[str]:
    """Yield the pieces of a term that a matching job has, as they are, in one of its stored texts."""
    if may_be_id(term):
        yield term.value.strip("[]").rpartition("-")[2]  # a store may leave out an id's dashes
    elif term.name != "status" and not (term.name is not None and term.value.startswith(("[", "{"))):
        for part in (each.strip(": ") for each in _BREAK.split(term.value)):
            if term.name is not None and (part not in term.typed or (_IN_FLOAT.fullmatch(part) and not _is_integer(part))):
                continue
            if term.name is None and _IN_FLOAT.fullmatch(part):  # 0.00001 is read as 1e-05
                yield from (digits for digits in re.findall(r"\d+", part) if not re.fullmatch(r"0\d?", digits))
            elif _IN_UUID.fullmatch(part) and not _is_integer(part):  # Celery stores a UUID without its dashes
                yield from part.split("-")
            else:
                yield part


def _is_integer(text: str) -> bool:
    return text.removeprefix("-").isdigit()


def _is_in(part: str, text: str) -> bool:
    return re.search(re.escape(part), text, re.IGNORECASE) is not None


def _pattern(text: str, *, ignore_case: bool) -> TextPattern:
    return tuple(map(_cases, text)) if ignore_case else tuple(text)


@lru_cache(1024)
def _cases(letter: str) -> str:
    """Return all that a search takes for this letter. For `k`, that includes the Kelvin sign."""
    return "".join(re.findall(re.escape(letter), _cased_letters(), re.IGNORECASE)) or letter


@cache
def _cased_letters() -> str:
    return "".join(each for each in map(chr, range(_LAST_CASED)) if each.lower() != each or each.upper() != each)
