"""The route of the OpenAPI document, which describes what the caller's grant allows."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

from starlette.concurrency import run_in_threadpool
from starlette.responses import Response

from rota._utils.version import __version__
from rota.codec.json_schema import Schema, free_name, rewrite
from rota.http import operations
from rota.http.context import Context, respond
from rota.http.option_schemas import call_options
from rota.http.schemas import BOOLEAN, JOB, SHARED, component, job_schema
from rota.http.scopes import missing_parameter
from rota.http.task_schemas import call_schema, result_schema


async def get(context: Context) -> Response:
    return await run_in_threadpool(lambda: respond(_document(context), headers={"Cache-Control": "no-store"}))


def _document(context: Context) -> dict[str, Any]:
    grant = context.grant
    components = SHARED | {"CallOptions": call_options(grant.allows_option)}
    paths: dict[str, dict[str, operations.Operation]] = {}
    ids: set[str] = set()
    for name, task in sorted(context.app.tasks.items()):
        if not any(grant.allows(action, name) for action in ("enqueue", "read", "list")):
            continue
        own = {"task": {"type": "string", "const": name}, "result": result_schema(task, components, context.redactor)}
        fields = JOB["properties"] | own
        component(f"{name}_job", job_schema(**fields), components)
        if grant.allows("enqueue", name) and missing_parameter(grant, task) is None:
            call = component(f"{name}_call", call_schema(task, components, grant.arguments or ()), components)
            job = component(f"{name}_enqueued", job_schema(**fields, existed=BOOLEAN), components)
            ids.add(id := free_name(f"enqueue_{name}", ids))
            paths[f"/v1/tasks/{quote(name, safe='')}/jobs"] = {"post": operations.enqueue(id, name, call, job)}
            if grant.allows("signal", name) and task.batching is None:
                ids.add(id := free_name(f"post_to_{name}", ids))
                paths[f"/v1/tasks/{quote(name, safe='')}/messages"] = {"post": operations.post_to_key(id, name, call)}
    for method, path, action, operation in operations.OPERATIONS:
        if grant.allows(action) and (action != "monitor" or grant.covers_all_jobs):
            paths.setdefault(path, {})[method] = operation
    return {
        "openapi": "3.1.0",
        "info": {"title": "Rota", "version": __version__},
        # Without a host, the address also holds behind a proxy.
        "servers": [{"url": quote(context.request.scope.get("root_path", "").rstrip("/")) or "/"}],
        "security": [{"bearer": []}],
        "paths": paths,
        "components": {
            "schemas": {name: rewrite(schema, _untitled) for name, schema in components.items()},
            "securitySchemes": {"bearer": {"type": "http", "scheme": "bearer"}},
        },
    }


def _untitled(schema: Schema) -> Schema:
    """Generators name a class by its title, and drop the second of two classes that have the same."""
    return {key: value for key, value in schema.items() if key != "title"}
