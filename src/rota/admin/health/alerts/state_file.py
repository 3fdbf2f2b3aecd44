"""The file in which a watcher's state survives a restart. It is not in the store, which may be what is down."""

from __future__ import annotations

import logging
import os
import tempfile
from collections.abc import Iterable
from hashlib import sha256
from pathlib import Path

import msgspec

from rota.admin.health.alerts.rules import AlertState, Changes

log = logging.getLogger("rota.alerts")


class Saved(msgspec.Struct):
    """The content of the file."""

    state: AlertState = msgspec.field(default_factory=AlertState)
    undelivered: dict[str, list[Changes]] = {}
    """By the key of the target, oldest first."""


class StateFile:
    """Errors are logged and not raised: without the file, the only harm is a repeated alert after a restart."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._failing = False

    def load(self) -> Saved:
        try:
            return msgspec.json.decode(self.path.read_bytes(), type=Saved)
        except FileNotFoundError:
            pass
        except (OSError, ValueError, msgspec.DecodeError) as error:
            log.warning("cannot read the state file %s (%s): current problems will be sent again", self.path, error)
        return Saved()

    def save(self, saved: Saved) -> None:
        """Replace the file atomically."""
        try:
            self._replace(msgspec.json.encode(saved))
        except (OSError, ValueError) as error:
            if not self._failing:
                log.warning("cannot write the state file %s (%s): a restart will repeat alerts; pass --state", self.path, error)
            self._failing = True
        else:
            self._failing = False

    def _replace(self, content: bytes) -> None:
        path = Path(os.path.realpath(self.path))
        if path.exists() and not path.is_file():
            raise OSError("not a regular file")  # root could otherwise replace /dev/null
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        descriptor, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
        try:
            with os.fdopen(descriptor, "wb") as file:
                file.write(content)
                file.flush()
                os.fsync(descriptor)
            Path(name).replace(path)
        finally:
            Path(name).unlink(missing_ok=True)


def default_path(watched: Iterable[str]) -> Path:
    """Return a path in the user's state directory that differs between watchers with different stores or targets."""
    digest = sha256(ascii(sorted(watched)).encode()).hexdigest()[:16]
    try:
        folder = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state")
    except RuntimeError:  # a container's user may have no home
        folder = Path.cwd()
    return folder / "rota" / f"alerts-{digest}.json"
