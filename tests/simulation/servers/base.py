"""What the servers share: they learn which writes should wake workers from the real store's commits."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from rota import Rota, State
from rota._utils.clock import machine_now
from rota.model import JobRow
from rota.stores.sqlite.queries import Cursor
from simulation.kernel import Event, Kernel, Process
from simulation.network import Link, Observer

_TRIGGERS = """
create temp trigger inserted after insert on rota_jobs begin select arrived(new.id); end;
create temp trigger moved after update of state on rota_jobs when new.state in ('queued', 'scheduled')
begin select arrived(new.id); end;
create temp trigger rechecked after update of look_at on rota_rooms when new.look_at < old.look_at and new.look_at <= now()
begin select broadcast(); end;
"""


class ServerLink(Link):
    def __init__(self, server: Any, name: str, lease: float, observer: Observer, counts: Counter[str]) -> None:
        super().__init__(server.kernel, name, server.store, lease, observer, counts)
        self.server = server


class Server:
    """The side of the app's store that is behind the network. This class itself gives workers the generic `Channel`."""

    link_type: type[ServerLink] = ServerLink

    def __init__(self, kernel: Kernel, app: Rota) -> None:
        self.kernel = kernel
        self.app = app
        self.store: Any = app.store

    def link(self, name: str, lease: float, observer: Observer, counts: Counter[str]) -> Link:
        return self.link_type(self, name, lease, observer, counts)

    @contextmanager
    def installed(self) -> Iterator[None]:
        yield

    def publish(self) -> None:
        """Wake workers for the latest writes now. Otherwise that happens within the time of a thread switch."""


class NotifyingServer(Server):
    """A server that notifies the workers that have marked themselves idle, and no others."""

    def __init__(self, kernel: Kernel, app: Rota) -> None:
        super().__init__(kernel, app)
        self.idle: dict[str, Any] = {}
        """The link of each idle worker, by the worker's id."""
        self._arrived: list[str] = []
        self._broadcast_due = False
        self._written = Event(kernel)

    @contextmanager
    def installed(self) -> Iterator[None]:
        def run(cursor: Cursor, query: str, *args: Any) -> Any:
            if query in ("notify", "notify_enqueued"):  # they do nothing on SQLite
                self._note_broadcast()
            return run_query(cursor, query, *args)

        self.store.open()
        connection = self.store._database._engine._connection
        connection.create_function("arrived", 1, self._note_arrival)
        connection.create_function("broadcast", 0, self._note_broadcast)
        connection.create_function("now", 0, machine_now)
        connection.executescript(_TRIGGERS)
        run_query = Cursor.run
        self.kernel.spawn(Process("notifier"), self._serve)
        with patch.object(Cursor, "run", run):
            yield

    def publish(self) -> None:
        ids, self._arrived = self._arrived, []
        broadcast_due, self._broadcast_due = self._broadcast_due, False
        if broadcast_due:
            self.wake_all()
        elif ids and self.idle:
            rows = self.store.get(list(dict.fromkeys(ids)))
            if waiting := [row for row in rows if row.state in (State.QUEUED, State.SCHEDULED)]:
                self.wake_for(waiting)

    def set_idle(self, link: Link, worker: str, asleep: bool) -> None:
        self.publish()  # the earlier writes saw the worker as it was
        self.store.set_idle(worker, asleep)
        if asleep:
            self.idle[worker] = link
        else:
            self.idle.pop(worker, None)

    def idle_workers(self) -> list[Any]:
        """Return the rows of the idle workers that are still registered, oldest first."""
        return [row for row in self.store.workers() if row.id in self.idle]

    def wake_all(self) -> None:
        raise NotImplementedError

    def wake_for(self, jobs: list[JobRow]) -> None:
        """Wake workers for these jobs, which have just been queued or scheduled."""
        raise NotImplementedError

    def _note_arrival(self, id: str) -> None:
        self._arrived.append(id)
        self._written.set()

    def _note_broadcast(self) -> None:
        self._broadcast_due = True
        self._written.set()

    def _serve(self) -> None:
        while self._written.wait():
            self._written.clear()
            self.publish()
