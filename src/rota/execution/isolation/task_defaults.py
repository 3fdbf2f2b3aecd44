"""Passes an app's task defaults from a worker to its isolated processes."""

from __future__ import annotations

import io
import pickle
from collections.abc import Mapping
from types import FunctionType

from rota.errors import ConfigError
from rota.tasks.declaration.defaults import Defaults


def export(defaults: Defaults | None) -> dict[str, bytes]:
    """Return the pickled options, for `adopt`. Each is pickled only once, so that its bytes can be compared."""
    if defaults is None:
        return {}
    if defaults.pickled is None:
        defaults.pickled = {name: _pickled(value) for name, value in defaults.options.items()}
    return defaults.pickled


def adopt(exported: Mapping[str, bytes], own: Defaults | None) -> Defaults | None:
    """Return the defaults that a worker has exported. `own` are those of the app that this process has found, if any."""
    known = export(own)
    if exported == known:
        return own
    options = {}
    for name, data in exported.items():
        if own is not None and known.get(name) == data:  # even a lambda, which cannot be loaded
            options[name] = own.options[name]
            continue
        try:
            options[name] = pickle.loads(data)  # noqa: S301
        except Exception as error:
            raise ConfigError(
                f"the app's default for {name} cannot be passed to an isolated process: use only functions and classes that "
                "are defined at the top of a module, or run the task with `rota worker --app`"
            ) from error
    adopted = Defaults(options)
    adopted.pickled = dict(exported)
    return adopted


class _Pickler(pickle.Pickler):
    """Writes a lambda or a local function as its place in the source, which can be compared but not loaded."""

    def persistent_id(self, value: object) -> str | None:
        if isinstance(value, FunctionType) and "<" in value.__qualname__:
            return f"{value.__code__.co_filename}:{value.__code__.co_firstlineno}"
        return None


def _pickled(value: object) -> bytes:
    try:
        _Pickler(file := io.BytesIO()).dump(value)
    except Exception:  # noqa: BLE001  # `adopt` reports it, if the process needs the value
        return b""
    return file.getvalue()
