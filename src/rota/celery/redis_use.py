"""Code that takes the broker for Redis: what a channel's `client` gives it, and how `check` finds it beforehand."""

from __future__ import annotations

import ast
import re
import sys
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NoReturn

from rota import NotSupported

_INSTEAD = "connect to Redis with a URL of its own, and count a queue with channel.queue_declare(name).message_count"
_BROKER_URL = re.compile(r"broker_(read_|write_)?url", re.IGNORECASE)
_CONNECTS = re.compile(r"(^|\.)(from_url|create_redis(_pool)?)$")
_CHANNEL_CLIENT = re.compile(r"\.(channel\(\)|default_channel)\.client$")


class NotRedis(NotSupported, AttributeError):
    """It is an `AttributeError` so that `hasattr` and `getattr` with a default work."""


class Client:
    """Stands for the Redis client of kombu's channel."""

    def __init__(self, size: Callable[[str], int]) -> None:
        self._size = size

    def llen(self, name: str | bytes) -> int:
        return self._size(name.decode() if isinstance(name, bytes) else name)

    def __getattr__(self, name: str) -> NoReturn:
        raise NotRedis(f"the broker is Rota, whose channel.client has llen but not {name}: {_INSTEAD}")


def differences(celery: Any) -> Iterator[str]:
    """Yield the places in the application's source that reach the broker through a Redis client."""
    for path in _sources(celery):
        with suppress(OSError, SyntaxError, ValueError, RecursionError):
            if re.search("from_url|create_redis|llen|channel", source := path.read_text("utf-8")):
                where = path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path
                yield from (f"{where}:{line} {how}" for line, how in _uses(ast.parse(source), celery.amqp.queues))


def _uses(tree: ast.AST, queues: Collection[str]) -> Iterator[tuple[int, str]]:
    assignments = (node for node in ast.walk(tree) if isinstance(node, ast.Assign))
    values = [(ast.unparse(to), ast.unparse(node.value)) for node in assignments for to in node.targets]
    aliases = {name for name, value in values if _BROKER_URL.search(value)}
    channel_clients = {name for name, _ in values} - {name for name, value in values if not value.endswith(".client")}
    items = (node for node in ast.walk(tree) if isinstance(node, ast.withitem))
    values += [(ast.unparse(item.optional_vars), ast.unparse(item.context_expr)) for item in items if item.optional_vars]
    # Scopes are not followed, so a name is known only if all its bindings in the file give it the same value.
    bindings = Counter(ast.unparse(node) for node in ast.walk(tree) if isinstance(getattr(node, "ctx", None), ast.Store))
    bindings.update(node.arg for node in ast.walk(tree) if isinstance(node, ast.arg))
    known = {name: value for (name, value), count in Counter(values).items() if count == bindings[name]}
    for node in ast.walk(tree):
        if not isinstance(node, ast.Call):
            continue
        function, given = ast.unparse(node.func), [*node.args, *(each.value for each in node.keywords)]
        if _CONNECTS.search(function) and any(_BROKER_URL.search(text) or text in aliases for text in map(ast.unparse, given)):
            yield node.lineno, f"passes the broker's URL to {function}, which fails on a rota+ URL: {_INSTEAD}"
        names_queue = any(isinstance(each, ast.Constant) and each.value in queues for each in given)
        client, _, method = function.rpartition(".")
        if client and method == "llen" and names_queue and not client.endswith(".client") and client not in channel_clients:
            yield node.lineno, "reads a queue's list in Redis, which stays empty: use channel.queue_declare(name).message_count"
        owner, _, attribute = known.get(client, client).rpartition(".")
        if method != "llen" and _CHANNEL_CLIENT.search(f"{known.get(owner, owner)}.{attribute}"):
            yield node.lineno, f"calls {method} on a channel's client, which has only llen on Rota: {_INSTEAD}"


def _sources(celery: Any) -> list[Path]:
    """Return the files of the packages that have tasks, and of those that were imported from the current directory."""
    with_tasks = {task.__module__.partition(".")[0] for task in celery.tasks.values()}
    found: set[Path] = set()
    for name, module in list(sys.modules.items()):
        if "." in name or name in ("celery", "rota") or not isinstance(file := getattr(module, "__file__", None), str):
            continue
        path = Path(file).absolute()
        is_package = path.name == "__init__.py"
        if name in with_tasks or path.parents[is_package] == Path.cwd():
            found.update(path.parent.rglob("*.py") if is_package else [path])
    return sorted(found)
