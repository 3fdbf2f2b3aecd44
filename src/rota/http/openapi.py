"""The route of the OpenAPI document, which describes what the caller's grant allows."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

from starlette.concurrency import run_in_threadpool
from starlette.responses import Response

from rota._utils.version import __version__
from rota.codec.json_schema import Schemas, free_name
from rota.http import operations
from rota.http.context import Context, respond
from rota.http.enqueue import CallOptions
from rota.http.schemas import JOB, SHARED, ref
from rota.http.task_schemas import call_schema, result_schema


async def get(context: Context) -> Response:
    return await run_in_threadpool(lambda: respond(_document(context), headers={"Cache-Control": "no-store"}))


def _document(context: Context) -> dict[str, Any]:
    grant, components = context.grant, dict(SHARED)
    Schemas(components).native(CallOptions)
    if grant.options is not None:
        options = components["CallOptions"]
        allowed = {name: each for name, each in options["properties"].items() if name in grant.options}
        components["CallOptions"] = options | {"properties": allowed}
    paths: dict[str, dict[str, operations.Operation]] = {}
    ids: set[str] = set()
    for name, task in sorted(context.app.tasks.items()):
        if not any(grant.allows(action, name) for action in ("enqueue", "read", "list")):
            continue
        own = {"task": {"type": "string", "const": name}, "result": result_schema(task, components, context.redactor)}
        components[job := free_name(f"{name}_job", components)] = JOB | {"properties": JOB["properties"] | own}
        if grant.allows("enqueue", name):
            schema = call_schema(task, components)
            components[call := free_name(f"{name}_call", components)] = schema
            ids.add(id := free_name(f"enqueue_{name}", ids))
            paths[f"/v1/tasks/{quote(name, safe='')}/jobs"] = {"post": operations.enqueue(id, name, ref(call), ref(job))}
    for method, path, action, operation in operations.OPERATIONS:
        if grant.allows(action) and (action != "monitor" or grant.tasks is None):
            paths.setdefault(path, {})[method] = operation
    return {
        "openapi": "3.1.0",
        "info": {"title": "Rota", "version": __version__},
        # Without a host, the address also holds behind a proxy.
        "servers": [{"url": quote(context.request.scope.get("root_path", "").rstrip("/")) or "/"}],
        "security": [{"bearer": []}],
        "paths": paths,
        "components": {"schemas": components, "securitySchemes": {"bearer": {"type": "http", "scheme": "bearer"}}},
    }
