"""The lasting keys of eager mode, which has no store."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import Any

from rota._utils.clock import Micros
from rota.model import NEVER, NewJob
from rota.model.lasting_keys import KeyName, LastingKey
from rota.tasks.job import Job, JobClient, adopt


class EagerKeys:
    """A `KeyStore` in memory, with the handle of each key's job."""

    def __init__(self, client: JobClient) -> None:
        self._client = client
        self._lock = threading.Lock()
        self._keys: dict[KeyName, tuple[LastingKey, Job[Any]]] = {}

    def run_once(self, new: NewJob, now: Micros, run: Callable[[], Job[Any]]) -> Job[Any]:
        """Run a job that has a lasting key, or return the job that holds the key."""
        assert new.key is not None
        assert new.key_for is not None
        key = LastingKey(new.task, new.key, new.id, now, None if new.key_for == NEVER else now + new.key_for)
        handle = Job[Any](self._client, new.id)
        with self._lock:
            if (found := self._keys.get(key.name)) is not None and found[0].holds_at(now):
                adopt(handle, found[1])
                handle.existed = True
                return handle
            self._keys[key.name] = key, handle
        adopt(handle, run())
        return handle

    def find_keys(self, names: Sequence[KeyName]) -> list[LastingKey]:
        with self._lock:
            return [self._keys[name][0] for name in names if name in self._keys]

    def list_keys(self, limit: int, after: KeyName = ("", "")) -> list[LastingKey]:
        with self._lock:
            return [self._keys[name][0] for name in sorted(self._keys) if name > after][:limit]

    def delete_key(self, key: LastingKey) -> None:
        with self._lock:
            if key.name in self._keys and self._keys[key.name][0] == key:
                del self._keys[key.name]
