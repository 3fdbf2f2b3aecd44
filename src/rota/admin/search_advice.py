"""Explains why a search found nothing, and proposes looser ones."""

from __future__ import annotations

from msgspec import Struct, structs

from rota._utils.clock import Micros, monotonic
from rota.admin.search import Search, search_jobs
from rota.rules.search import looser_queries, typed_terms
from rota.stores.base import Store
from rota.tasks.redaction.values import Redactor

_SECONDS = 2.0
"""The time after which no further term is tested."""


class Advice(Struct, frozen=True):
    unmatched: list[str]
    """The terms that match no job by themselves, as they were typed."""
    is_complete: bool
    """Whether every term was tested against all jobs, and not only against the newest."""
    queries: list[str]
    """Searches to try instead."""


def advise(store: Store, search: Search, *, now: Micros | None, redactor: Redactor | None) -> Advice:
    """Test each term of a search that found nothing. Each test is an ordinary search, so it confirms no redacted value."""
    terms = typed_terms(search.query or "")
    if len(terms) == 1:
        return Advice(terms, True, looser_queries(terms, terms))
    unmatched = []
    is_complete = True
    deadline = monotonic() + _SECONDS
    for term in terms:
        if monotonic() >= deadline:
            is_complete = False
            break
        found = search_jobs(store, structs.replace(search, query=term), limit=1, now=now, redactor=redactor)
        if not found.jobs:
            unmatched.append(term)
            is_complete = is_complete and not found.truncated
    return Advice(unmatched, is_complete, looser_queries(terms, unmatched))
