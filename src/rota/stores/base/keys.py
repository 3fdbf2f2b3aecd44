"""The store roles for unique keys."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import Inserted, NewJob
from rota.model.lasting_keys import KeyName, LastingKey


class KeyStore(Protocol):
    """The methods for lasting keys that eager mode also implements."""

    def find_keys(self, names: Sequence[KeyName]) -> list[LastingKey]:
        """Return those of these lasting keys that are stored, expired or not. A store with this method follows these rules.

        - Adding a job with `key_for` stores its key atomically. A job that is skipped for an unfinished one stores no live key.
        - Until the key expires, a job with `key_for` gets its job's id, with `existed` unless that is its own. Its parents are
          not checked. A job without `key_for` ignores the key.
        - No change of a job changes the key. `prune` deletes expired keys.
        - Storing a schedule whose job has `key_for` shuts out older workers (`require`).
        """
        ...

    def list_keys(self, limit: int, after: KeyName = ("", "")) -> list[LastingKey]:
        """Return up to `limit` lasting keys that follow `after`, expired or not, in the order of their names' code points."""
        ...

    def delete_key(self, key: LastingKey) -> None:
        """Delete a lasting key, unless another job has taken it since. Durable on return."""
        ...


class KeyOperations(KeyStore, Protocol):
    """Debounce, lasting keys and the keys of requests."""

    def debounce(self, job: NewJob, now: Micros | None = None) -> Inserted:
        """Insert a job as if it had `replace` set. `insert` and `fire` do the same for the jobs that have it.

        A waiting job with the key keeps its id and creation time, takes everything else from `job`, and gets all its attempts
        back. A running job gives up the key, and `job` is added.

        A store that keeps `JobRow.debounce_key` also runs the newest arguments last:

        - An added job waits until the unfinished job with its debounce key has finished.
        - If that job waits to run again and has no steps, signals or items, it is superseded, by `promote` at the latest: it
          is cancelled with `superseded_by`, and its followers wait for the added job.
        - The end of a job makes the earlier failed and cancelled jobs of its debounce key `outdated`.
        - A retry is refused for an outdated job, and while another job of the debounce key is unfinished.
        - A retried follower that a failed or cancelled job would cancel again waits for the newest job of that debounce key.
        - `find` matches the debounce key, and `Claimed` has it.
        """
        ...

    def load_keys(self, seal: str, keys: Sequence[LastingKey]) -> None:
        """Import lasting keys in place of those with the same names, like `load_schedules`."""
        ...

    def used_keys(self, names: Sequence[KeyName]) -> list[str]:
        """Return those of these unique keys that a stored job has, finished or not. It may include keys of other tasks.

        A store with this method follows these rules for jobs with a `request`.

        - The insert stores the request's key atomically, under `NO_TASK`, with the id that each call got.
        - While that key is stored, no job of the request is added or replaces another. Each gets the id at its position,
          or else the last, with `existed` unless that is its own.
        - `prune` extends an expired key of a request while one of its jobs is stored.
        """
        ...

    def scheduled_at(self, due: Micros, limit: int) -> list[str]:
        """Return the ids of up to `limit` scheduled jobs with exactly this due time. The cost ignores all other jobs."""
        ...
