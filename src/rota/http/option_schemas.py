"""The JSON Schemas of the values that requests pass, as strict as their validation wherever a schema can be."""

from __future__ import annotations

from collections.abc import Callable

from rota._utils.clock import SECOND, UNIX_TIMES
from rota._utils.durations import UNITS
from rota.codec.json_schema import Schema
from rota.http.enqueue import MAX_CALLS
from rota.http.schemas import BOOLEAN, INTEGER, NUMBER, TEXT, TIME, array, nullable
from rota.rules.options import MAX_INT32, MAX_METADATA, NAME_LIMIT

NAME = TEXT | {"minLength": 1, "maxLength": NAME_LIMIT, "pattern": r"^[^\x00-\x1f\x7f-\x9f]+$"}
ID = TEXT | {"pattern": "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"}
_NUMBER = r"[0-9]+(\.[0-9]+)?"
_ISO = "P[0-9]+D|PT([0-9]+H)?([0-9]+M)?[0-9]+S|PT([0-9]+H)?[0-9]+M|PT[0-9]+H"
_SPAN = TEXT | {"pattern": f"^({_NUMBER}|({_NUMBER} ?({'|'.join(UNITS)}) ?)+|{_ISO})$"}
_SECONDS, _NULL = NUMBER | {"minimum": 0}, {"type": "null"}
_NO_UNIX_TIME = {"maximum": UNIX_TIMES // SECOND}
_POSITIVE = [NUMBER | {"minimum": 1e-6}, _SPAN | {"not": {"pattern": "^[^1-9]*$"}}]

OPTIONS: dict[str, Schema] = {
    "queue": nullable(NAME),
    "priority": nullable(INTEGER | {"minimum": -MAX_INT32, "maximum": MAX_INT32}),
    "delay": {"anyOf": [_SECONDS, _SPAN, _NULL]} | _NO_UNIX_TIME,
    "run_at": nullable(TIME),
    "key": nullable(NAME),
    "key_until": {"anyOf": [_SECONDS, _SPAN, TEXT | {"pattern": "^(finished|started|forever)$"}, _NULL]} | _NO_UNIX_TIME,
    "max_attempts": nullable(INTEGER | {"minimum": 1, "maximum": MAX_INT32}),
    "expires": {"anyOf": [*_POSITIVE, TIME, _NULL]} | _NO_UNIX_TIME,
    "replace": nullable(BOOLEAN),
    "max_delay": {"anyOf": [_SECONDS, _SPAN, _NULL]} | _NO_UNIX_TIME,
    "after": {"anyOf": [ID, array(ID) | {"maxItems": MAX_CALLS}, _NULL]},
    "when": nullable(TEXT | {"enum": ["succeeded", "ended"]}),
    "sequence": nullable(NAME),
    "timeout": {"anyOf": [*_POSITIVE, _NULL]} | _NO_UNIX_TIME,
    "halt": nullable(BOOLEAN),
    "fair": {"anyOf": [NAME, INTEGER, _NULL]},
    "metadata": nullable(
        {"type": "object", "propertyNames": NAME, "additionalProperties": NAME, "maxProperties": MAX_METADATA}
    ),
}


def _unless(unset: list[object], option: str, *required: str, **others: Schema) -> Schema:
    """Return the rule that an option has one of these values, or else has the `required` ones beside it."""
    beside: Schema = {"required": list(required), "properties": {name: {"not": _NULL} for name in required} | others}
    return {option: {"anyOf": [{"properties": {option: {"enum": unset}}}, beside]}}


_RULES = {
    **_unless([None], "delay", run_at=_NULL),
    **_unless([None], "when", "after"),
    **_unless([None, False], "halt", "sequence"),
    **_unless([None, False], "replace", "key", after=_NULL, sequence=_NULL, key_until={"enum": [None, "started"]}),
    **_unless([None], "max_delay", "replace", replace={"const": True}, run_at=_NULL),
}


def call_options(is_allowed: Callable[[str], bool]) -> Schema:
    """Return the schema of a call's options, with only those that a grant allows."""
    names = [name for name in OPTIONS if is_allowed(name)]
    return {
        "description": "The options of a job. A duration is a number of seconds, or text such as `1h30m`.",
        "type": "object",
        "properties": {name: OPTIONS[name] for name in names},
        "additionalProperties": False,
        "dependentSchemas": {name: rule for name, rule in _RULES.items() if name in names},
    }
