"""The JSON Schemas of the documents that every API has."""

from __future__ import annotations

from rota.codec.json_schema import COMPONENTS, Schema, free_name
from rota.model import State

TEXT: Schema = {"type": "string"}
INTEGER: Schema = {"type": "integer"}
NUMBER: Schema = {"type": "number"}
BOOLEAN: Schema = {"type": "boolean"}
TIME: Schema = {"type": "string", "format": "date-time"}
ANY: Schema = {}


def ref(name: str) -> Schema:
    return {"$ref": COMPONENTS + name}


def component(wanted: str, schema: Schema, components: dict[str, Schema]) -> Schema:
    """Add a schema under a free name like `wanted`, and return a reference to it."""
    components[name := free_name(wanted, components)] = schema
    return ref(name)


def nullable(schema: Schema) -> Schema:
    return schema if schema in (ANY, {"type": "null"}) else {"anyOf": [schema, {"type": "null"}]}


def array(item: Schema) -> Schema:
    return {"type": "array", "items": item}


def record(**properties: Schema) -> Schema:
    """Return the schema of an object that has all of these members. A later release may add others."""
    return {"type": "object", "properties": properties, "required": list(properties)}


def job_schema(**properties: Schema) -> Schema:
    """Like `record`. A job whose result was dropped has no `result`."""
    return record(**properties) | {"required": [name for name in properties if name != "result"]}


JOB = job_schema(
    id=TEXT,
    task=TEXT,
    queue=TEXT,
    status=ref("State"),
    priority=INTEGER,
    key=nullable(TEXT),
    attempt=INTEGER,
    max_attempts=INTEGER,
    args=array(ANY),
    kwargs={"type": "object", "additionalProperties": True},
    context=ANY,
    created_at=TIME,
    run_at=nullable(TIME),
    started_at=nullable(TIME),
    finished_at=nullable(TIME),
    expires_at=nullable(TIME),
    debounce=nullable(record(replaced=INTEGER, max_run_at=nullable(TIME))),
    took=nullable(NUMBER),
    reason=nullable(TEXT),
    result=ANY,
    progress=nullable(ref("Progress")),
    worker=nullable(TEXT),
    cancelling=BOOLEAN,
    held_by=nullable(record(limit=TEXT, key=ANY)),
    waits_for=nullable(INTEGER),
    sequence=nullable(TEXT),
    halt=BOOLEAN,
    fair=nullable(TEXT),
    version=INTEGER,
    superseded_by=nullable(TEXT),
)

_PROBLEM = record(type=TEXT, title=TEXT, status=INTEGER, detail=TEXT)
_PROBLEM["properties"] |= {
    "parameter": TEXT | {"description": "The parameter or option that is wrong."},
    "index": INTEGER | {"description": "The position in the list of the call that is wrong."},
}

SHARED: dict[str, Schema] = {
    "Job": JOB,
    "State": {"type": "string", "enum": [state.value for state in State]},
    "Progress": record(done=NUMBER, total=nullable(NUMBER), note=TEXT),
    "Problem": _PROBLEM,
    "GoneJob": record(id=TEXT, existed=BOOLEAN) | {"description": "An existing job that is gone.", "maxProperties": 2},
    "Queue": record(
        name=TEXT,
        states={"type": "object", "additionalProperties": INTEGER},
        jobs=INTEGER,
        oldest_run_at=nullable(TIME),
        paused=BOOLEAN,
        paused_at=nullable(TIME),
        paused_until=nullable(TIME),
        paused_by=nullable(TEXT),
        ordered=INTEGER,
        ordered_since=nullable(TIME),
        ordered_is_partial=BOOLEAN,
        longest_head=nullable(TEXT),
        longest_backlog=INTEGER,
    ),
    "Health": record(
        ok=BOOLEAN, problems=array(record(kind=TEXT, name=TEXT, severity=TEXT, text=TEXT, jobs=INTEGER, job=nullable(TEXT)))
    ),
}
