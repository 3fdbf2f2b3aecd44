"""Parses the text of a search into terms, and tests jobs against them."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import zip_longest
from typing import Any
from uuid import UUID

from msgspec import Struct

from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import JobRow
from rota.rules.error_groups import error_text

MAX_LENGTH = 2_000
_MAX_OFFERS = 4
_STRING = r""""(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'"""
_TERM = re.compile(
    rf"""(?:\{{?["'](?P<key>[\w.-]+)["']:\s*|(?P<name>[^\W\d][\w.-]*)\s?=\s?|(?P<spaced>[a-z_]+): (?!\S*…))"""
    rf"""(?P<value>{_STRING}|\[[^][]*]|\{{[^{{}}]*}}|[^\s,}}]+)[,}}]*|(?P<phrase>{_STRING})(?=[\s,]|$),?"""
    rf"""|(?P<word>(?P<label>[^\W\d][\w.-]*):(?P<labelled>(?:{_STRING})(?=[\s,]|$)|\S*[^\s,:…])\S*|\S+)"""
)
_ID = re.compile(r"""(?:(\w+)["']?\s?[=:]\s?["']?)?\b([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\b""", re.IGNORECASE)
_ID_SUFFIX = re.compile(r"\[[0-9a-f-]{6,36}]|(?![0-9]+$)[0-9a-f-]{6,36}")
"""Digits alone need a log line's brackets: an order number must not select a job whose id happens to end in it."""
_LOG_LINE = re.compile(r"""(?:^|(?<!":)(?<!=)\s)\[([0-9a-f]{6})(?:, [^][]*)?]\s*$""")
_PUNCTUATION = re.compile(r"^\W+|(?<=\w)\W+$|#")
_FIELDS = {"id": "id", "task": "task", "queue": "queue", "key": "given_key", "sequence": "sequence", "status": "state"}


class Hidden(str):
    """Text that replaces a value. No search matches it."""


class Term(Struct, frozen=True):
    """One condition of a search."""

    pattern: re.Pattern[str]
    """Finds the term in a text."""
    value: str
    name: str | None = None
    """The argument or field that must equal `value`."""
    typed: str = ""
    """The name and the value as they were written."""


class Query(Struct, frozen=True):
    """A parsed search."""

    terms: Sequence[Term]
    ids: Sequence[str] = ()
    """The job ids in the text. If such a job exists, it is the result."""


def parse_query(text: str) -> Query:
    """Parse a search. Raises `ConfigError` if it is too long, or only empty quotes.

    >>> [(term.name, term.value) for term in parse_query('order_id=4711, to="Ada L" timeout').terms]
    [('order_id', '4711'), ('to', 'Ada L'), (None, 'timeout')]
    """
    if len(text) > MAX_LENGTH:
        raise ConfigError(f"search={brief(text)}: search for at most {MAX_LENGTH:,} characters")
    ids = [id.lower() for name, id in _ID.findall(text) if name.lower() in ("", "id", "job", "job_id")]
    if line := _LOG_LINE.search(text):
        return Query([_term(f"[{line[1]}]")], ids)
    terms = []
    for found in _TERM.finditer(text):
        if name := found["key"] or found["name"] or found["spaced"]:
            terms.append(_term(_unquoted(found["value"]), name, found[0].rstrip(",}")))
        elif found["label"] and not found["labelled"].startswith(("//", "\\", ":")):  # as in a URL or a path
            terms.append(_term(_unquoted(found["labelled"]), found["label"], found["word"].rstrip(",:…")))
        else:
            terms.append(_term(_unquoted(found["phrase"]) if found["phrase"] else found["word"].rstrip(",:…") or found["word"]))
    if terms and not any(term.name or term.value for term in terms):  # it must not select every job
        raise ConfigError(f"search={brief(text)}: put the text to search for between the quotes")
    return Query(terms, ids)


def check_terms(text: str) -> None:
    """Raise `ConfigError` for a term without a value, as an unset variable leaves it. It would match too many jobs.

    A word with a colon that other words follow is a part of an error message.

    >>> check_terms("ValueError: no such order")
    """
    found = [] if _LOG_LINE.search(text) else list(_TERM.finditer(text))
    for term, following in zip_longest(found, found[1:]):
        ends_phrase = following is None or following["value"] or following["label"]
        if term["phrase"] in ('""', "''") or (ends_phrase and re.fullmatch(r"[^\W\d][\w.-]*[:=],?", term[0])):
            raise ConfigError(f"the search term {term[0]} has no value: add one, or put the term in quotes to find it as text")


def matches(query: Query, job: JobRow, values: Any, error_type: str = "") -> bool:
    """Return whether a job matches every term. `values` has its redacted arguments and context."""
    pairs = list(_pairs("", values))
    error = error_text(error_type, job.reason or "")
    names = (job.task, job.queue, job.given_key or "", job.sequence or "")
    text = "\n".join([error, *(f"{name}\n{value}" for name, value in pairs)])
    for term in query.terms:
        is_id = job.id.endswith(term.value.strip("[]")) and may_be_id(term)
        is_named = any(map(term.pattern.search if term.name is None else term.pattern.fullmatch, names))
        is_equal = (term.name, term.value) in pairs or (term.name in _FIELDS and getattr(job, _FIELDS[term.name]) == term.value)
        if not (is_id or is_named or is_equal or term.pattern.search(text) or _has_json(term, values)):
            return False
    return True


def without_type_tags(value: Any) -> Any:
    """Return a Celery task's arguments with each value that Kombu has tagged with its type written as Rota writes it.

    >>> without_type_tags({"amount": {"__type__": "decimal", "__value__": "9.50"}})
    {'amount': '9.50'}
    """
    match value:
        case {"__type__": "uuid", "__value__": {"hex": str(digits)}} if re.fullmatch(r"[0-9a-f]{32}", digits):
            return str(UUID(digits))
        case {"__type__": _, "__value__": tagged}:
            return without_type_tags(tagged)
        case dict():
            return {key: without_type_tags(item) for key, item in value.items()}
        case list():
            return [without_type_tags(item) for item in value]
    return value


def term_for(name: str, value: str) -> str:
    """Return the search for exactly this value.

    >>> term_for("customer", "acme"), term_for("customer", "Ada L"), term_for("shop name", "acme")
    ('customer=acme', 'customer="Ada L"', '"acme"')
    """
    quoted = json.dumps(value, ensure_ascii=False)
    if not re.fullmatch(r"[^\W\d][\w.-]*", name):
        return quoted
    return f"{name}={value if re.fullmatch(r'[a-z0-9_.@-]+', value) else quoted}"


def names_job(query: Query) -> bool:
    """Return whether a search has a whole id, Rota's or Celery's, or consists of the end of one."""
    return bool(query.ids) or (len(query.terms) == 1 and may_be_id(query.terms[0]))


def typed_terms(text: str) -> list[str]:
    """Return the terms of a search as they were typed. Each is a valid search by itself.

    >>> typed_terms('Order #4711 to="Ada L"')
    ['Order', '#4711', 'to="Ada L"']
    """
    if line := _LOG_LINE.search(text):
        return [f"[{line[1]}]"]
    return list(dict.fromkeys(found[0] for found in _TERM.finditer(text) if found[0].rstrip(",:…") not in ('""', "''")))


def without_punctuation(typed: str) -> str:
    """Return a term without the punctuation around its value. Of a term that has a whole id, return that id.

    >>> [without_punctuation(term) for term in ("#4711", "(ada@example.com).", "order=4711.", "timeout:")]
    ['4711', 'ada@example.com', 'order=4711', 'timeout:']
    """
    if found := _ID.search(typed):
        return found[2]
    term = parse_query(typed).terms[0]
    value = _PUNCTUATION.sub(" ", term.value).strip()
    if value == term.value:
        return typed
    return term_for(term.name, value) if term.name and value else value


def looser_queries(terms: Sequence[str], unmatched: Collection[str]) -> list[str]:
    """Return searches to try when no job matches all `terms`, and none matches any of the `unmatched` ones.

    The first drops the punctuation of the unmatched terms, and those that have none. The second drops them all.

    >>> looser_queries(["Re", "order", "#4711"], {"Re", "#4711"})
    ['order 4711', 'order']
    >>> looser_queries(["ada", "4711"], ())
    ['4711', 'ada']
    """
    if unmatched:
        bare = {term: each for term in unmatched if (each := without_punctuation(term)) != term}
        options = [
            [bare.get(term, term) for term in terms if term in bare or term not in unmatched],
            [term for term in terms if term not in unmatched],
        ]
    else:
        options = [[term for term in terms if term != dropped] for dropped in terms[:_MAX_OFFERS]]
    queries = (" ".join(filter(None, option)) for option in options)
    return list(dict.fromkeys(filter(None, queries)))


def may_be_id(term: Term) -> bool:
    """Return whether the term matches a job whose id ends in it."""
    return term.name in (None, "id") and _ID_SUFFIX.fullmatch(term.value) is not None


def _term(value: str, name: str | None = None, typed: str = "") -> Term:
    """A number never matches a part of a longer one, and `name=value` matches only whole words, or a whole key."""
    if name is not None:
        start, _, rest = map(re.escape, typed.partition(name))
        return Term(re.compile(rf"(?<![\w.-]){start}(?i:{re.escape(name)}){rest}(?![.:/@+-]*\w)"), value, name, typed)
    start = r"(?<!\d)" if value[:1].isdigit() else ""
    end = r"(?!\d)" if value[-1:].isdigit() else ""
    return Term(re.compile(start + re.escape(value) + end, re.IGNORECASE), value)


def _unquoted(text: str) -> str:
    if len(text) < 2 or text[0] != text[-1] or text[0] not in "\"'":
        return {"True": "true", "False": "false", "None": "null"}.get(text, text)
    with suppress(ValueError):
        return str(json.loads(text)) if text[0] == '"' else text[1:-1]
    return text[1:-1]


def _pairs(name: str, value: Any) -> Iterator[tuple[str, str]]:
    """Yield each visible value as text, with the nearest name above it."""
    if isinstance(value, dict):
        for key, item in value.items():
            if isinstance(item, dict | list | Hidden):
                yield "", key
            yield from _pairs(key, item)
    elif isinstance(value, list):
        for item in value:
            yield from _pairs(name, item)
    elif not isinstance(value, Hidden):
        yield name, value if isinstance(value, str) else str(value) if type(value) is int else json.dumps(value)


def _has_json(term: Term, values: Any) -> bool:
    """Return whether the term names a list or an object, and an argument equals it."""
    if term.name is None or not term.value.startswith(("[", "{")):
        return False
    with suppress(ValueError, RecursionError):
        wanted = json.loads(term.value)
        return any(isinstance(each, dict) and each.get(term.name) == wanted for each in values)
    return False
