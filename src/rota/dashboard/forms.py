"""Parses query parameters and form fields. Invalid values raise `ConfigError`."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, TypeVar

from werkzeug.datastructures import MultiDict

from rota._utils.clock import Micros, to_timestamp
from rota._utils.ids import is_id
from rota.admin import Search
from rota.admin.jobs import BATCH_SIZE
from rota.admin.messages.shown_waits import ShownSignal
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import Edit, State
from rota.model.states import WAITING
from rota.rules.options import edit_of
from rota.rules.times import parse_time

T = TypeVar("T")

FILTERS = {
    "state": "State",
    "queue": "Queue",
    "task": "Task",
    "q": "Search",
    "error": "Error contains",
    "error_type": "Error type",
    "error_group": "Error group",
    "since": "Enqueued from",
    "until": "Enqueued before",
    "failed_since": "Failed since",
    "failed_before": "Failed before",
    "key": "Unique key",
    "worker": "Worker",
    "signal": "Signal",
    "fair": "Fairness key",
    "sequence": "Sequence",
}
"""The parameters of a job search, with their labels."""

AWAITING_SIGNAL = "awaiting-signal"
STATES: dict[str, tuple[State, ...]] = {state.value: (state,) for state in State} | {
    "waiting": WAITING,
    "retrying": WAITING,
    "failing": (*WAITING, State.FAILED),
    "stranded": (State.CANCELLED,),
    AWAITING_SIGNAL: (State.SCHEDULED,),
}


def filters_of(values: Mapping[str, str]) -> dict[str, str]:
    """Return the search parameters that are set."""
    filters = {name: values[name] for name in FILTERS if values.get(name)}
    if values.get("status"):  # its name in the Python API
        filters.setdefault("state", values["status"])
    if not filters.get("q", "").strip():
        filters.pop("q", None)
    if "state" in filters:
        filters["state"] = filters["state"].strip().lower()
        with suppress(ValueError):
            filters["state"] = State(filters["state"]).value
    elif "signal" in filters:
        filters = {"state": AWAITING_SIGNAL} | filters
    return filters


def search_of(filters: Mapping[str, str]) -> Search:
    state = filters.get("state")
    if state is not None and state not in STATES:
        raise ConfigError(f"state={brief(state)}: use one of {', '.join(STATES)}")
    return Search(
        states=STATES[state] if state else (),
        queue=filters.get("queue"),
        task=filters.get("task"),
        key=filters.get("key"),
        worker=filters.get("worker"),
        since=timestamp(filters, "since"),
        until=timestamp(filters, "until"),
        failed_since=timestamp(filters, "failed_since"),
        failed_before=timestamp(filters, "failed_before"),
        error=filters.get("error"),
        error_type=filters.get("error_type"),
        error_group=filters.get("error_group"),
        query=filters.get("q"),
        failing=state in ("retrying", "failing"),
        due=state == "waiting",
        stranded=state == "stranded",
        awaiting_signal=state == AWAITING_SIGNAL,
        signal=ShownSignal(filters["signal"]) if "signal" in filters else None,
        fair=filters.get("fair"),
        sequence=filters.get("sequence"),
    )


def ids(values: MultiDict[str, str]) -> list[str]:
    """Return the ids of the selected jobs."""
    found = list(dict.fromkeys(values.getlist("id")))
    if not found:
        raise ConfigError("no job is selected: select at least one job in the list")
    if len(found) > BATCH_SIZE or not all(map(is_id, found)):
        raise ConfigError(f"id={brief(found)}: pass at most {BATCH_SIZE} job ids")
    return found


def edit(values: Mapping[str, str]) -> Edit:
    """Parse the fields of the edit form. Their names differ from the filters', which travel in the same form."""
    queue = values.get("new_queue", "").strip() or None
    priority = integer(values, "new_priority")
    run_at = moment(values, "new_run_at")
    if queue is None and priority is None and run_at is None:
        raise ConfigError("nothing to change: enter a queue, a priority or a time")
    return edit_of(queue, priority, None, run_at)


def typed_text(text: str) -> str:
    """Return a field's text as it was typed. Browsers send each line break as CRLF."""
    return text.replace("\r\n", "\n")


def integer(values: Mapping[str, str], name: str) -> int | None:
    text = values.get(name, "").strip()
    if text and not re.fullmatch(r"[+-]?[0-9]{1,18}", text):
        raise ConfigError(f"{name}={brief(text)}: enter a whole number")
    return int(text) if text else None


def moment(values: Mapping[str, str], name: str) -> datetime | None:
    """Parse a time. Without a time zone it is in UTC."""
    text = values.get(name, "").strip()
    if not text:
        return None
    try:
        return parse_time(text, UTC)
    except ConfigError as error:
        raise ConfigError(f"{name}={error}") from None


def timestamp(values: Mapping[str, str], name: str) -> Micros | None:
    found = moment(values, name)
    return None if found is None else to_timestamp(found, name)


def cursor(values: Mapping[str, str]) -> str | None:
    before = values.get("before") or None
    if before is not None and not is_id(before):
        raise ConfigError(f"before={brief(before)} is not a job id: start again from the first page")
    return before


def found_ids(values: Mapping[str, str], most: int) -> list[str]:
    """Return the ids of the jobs that the earlier steps of a search found."""
    return [id for id in values.get("found", "").split(",") if is_id(id)][:most]


def sorted_rows(
    values: Mapping[str, str], rows: Iterable[T], keys: Mapping[str, Callable[[T], Any]], default: str
) -> tuple[list[T], tuple[str, bool]]:
    """Sort rows by the requested column. Also return its name and whether it ascends, which only `name` does by default."""
    column = values.get("sort") or default
    if column not in keys:
        raise ConfigError(f"sort={brief(column)}: use one of {', '.join(keys)}")
    ascending = values.get("order", "asc" if column == "name" else "desc") == "asc"
    return sorted(sorted(rows, key=keys["name"]), key=keys[column], reverse=not ascending), (column, ascending)
