"""Default task names, which must agree between the program that enqueues a job and the worker that runs it."""

from __future__ import annotations

import inspect
import logging
import os
import re
import sys
import zlib
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path
from typing import Any

from rota._utils.modules import import_root, imported_module
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.tasks.declaration.decorators import held_functions

log = logging.getLogger("rota")

_MAIN = ("__main__", "__mp_main__")
"""The names of a script's module: in its own process, and in a process that `multiprocessing` spawned."""


def name_of(function: Callable[..., Any]) -> str:
    """Return a task's default name: the function's module and qualified name.

    A script's module is called `__main__`, but a worker imports it by its file name, so that name is used. So is a notebook's.
    """
    function = named_function(function)
    try:
        return f"{_module_of(function)}.{function.__qualname__}"
    except AttributeError:
        raise ConfigError(f'{brief(function)} has no name: give it one with @app.task(name="…")') from None


def named_function(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return the function itself or, for a nameless decorator object such as `async_to_sync` returns, the one that it holds."""
    if hasattr(function, "__qualname__") or isinstance(function, partial):
        return function
    held = held_functions(function)
    return held[0] if len(held) == 1 else function


def is_second_import(first: Callable[..., Any], second: Callable[..., Any]) -> bool:
    """Return whether these are one definition, in a file that runs as a script and is also imported as a module."""
    one, other = (getattr(inspect.unwrap(function), "__code__", None) for function in (first, second))
    if one is None or other is None or (first.__module__ in _MAIN) == (second.__module__ in _MAIN):
        return False
    return (
        bool(one.co_firstlineno == other.co_firstlineno)
        and Path(one.co_filename).resolve() == Path(other.co_filename).resolve()
    )


def name_conflict(name: str, first: Callable[..., Any], second: Callable[..., Any]) -> ConfigError:
    """Return the error for two functions with one task name."""
    advice = 'give one of them another name with @app.task(name="…")'
    if name.endswith(getattr(second, "__qualname__", " ")) and "<locals>" in name and held_functions(second):
        advice += ", or use functools.wraps in the decorator that hides their names"
    return ConfigError(f"two tasks are named {name}: {first!r} and {second!r}; {advice}")


def _module_of(function: Callable[..., Any]) -> str:
    if function.__module__ not in _MAIN:
        return function.__module__
    main = sys.modules.get(function.__module__)
    spec = getattr(main, "__spec__", None)
    if spec is not None:
        return str(spec.name).removesuffix(".__main__")
    file = getattr(main, "__file__", None)
    if file is None:
        return _notebook_name(main) or _kernel_name() or "__main__"
    if function.__module__ == "__main__":
        _warn_if_ambiguous(Path(file))
    return Path(file).stem


def _notebook_name(main: object) -> str | None:
    """Return a name for the notebook's file, if VS Code or Jupyter Server has passed its path to the kernel."""
    path = str(getattr(main, "__vsc_ipynb_file__", None) or os.environ.get("JPY_SESSION_NAME"))
    if not path.endswith(".ipynb"):
        return None
    stem = re.sub(r"\W+", "_", Path(path).stem)[:40]
    return f"{stem}_{zlib.crc32(os.fsencode(os.path.normcase(path))):08x}"


def _kernel_name() -> str | None:
    """Return a name for this IPython kernel. Its connection file is its own, and stays the same when it is restarted."""
    module = imported_module("ipykernel.kernelapp", "IPKernelApp")
    if module is None or not module.IPKernelApp.initialized():
        return None
    import socket  # most programs that enqueue do without it

    place = f"{socket.gethostname()}:{module.IPKernelApp.instance().abs_connection_file}"
    return f"kernel_{zlib.crc32(os.fsencode(place)):08x}"


@cache
def _warn_if_ambiguous(script: Path) -> None:
    """Warn, once, if `--app` with this script's path gives its tasks other names.

    The names cannot simply follow: a worker that imports the file from its own directory expects the short ones.
    """
    try:
        _, parts = import_root(script.resolve(), Path.cwd().resolve())
    except OSError:  # the working directory was deleted
        return
    if len(parts) > 1 and all(part.isidentifier() for part in parts):
        module = ".".join(parts)
        log.warning(
            "the tasks of this script are named %s.*, but a worker that imports it as %s names them %s.* and will not run "
            'their jobs: run it as `python -m %s`, or name the tasks with @app.task(name="…")',
            script.stem, module, module, module,
        )  # fmt: skip
