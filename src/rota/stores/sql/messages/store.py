"""The operations of `SqlStore` for messages, signals and streams."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from rota._utils.clock import Micros
from rota.model import Link
from rota.model.jobs import Envelope
from rota.model.signal_waits import SignalWait
from rota.model.workflows import Appended, Delivery, Message, Posted
from rota.rules.messages import inbox_name
from rota.stores.sql.database import run_queries
from rota.stores.sql.dependencies.links import TAGS
from rota.stores.sql.feature import SqlFeature
from rota.stores.sql.messages import envelopes, signals
from rota.stores.sql.messages import inbox as messages
from rota.stores.sql.steps import save


class SqlMessages(SqlFeature):
    def signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return self._database.transaction(
            lambda run: run_queries(run, signals.signal_queries(job, name, value, now, may_lock=True)), index_scans=True
        )

    def keep_signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return self._database.transaction(
            lambda run: run_queries(run, signals.signal_queries(job, name, value, now, may_lock=True, keep=True))
        )

    def signal_waits(self, limit: int) -> list[SignalWait]:
        return run_queries(self._database.read, signals.waits_queries(limit))

    def early_signal_bytes(self, job: str, name: str) -> int | None:
        return run_queries(self._database.read, signals.early_bytes_queries(job, name))

    def post(self, message: Message, now: Micros | None = None) -> Posted:
        return self._database.transaction(
            lambda run: run_queries(run, messages.post_queries(message, now, may_lock=True)), index_scans=True
        )

    def post_to_key(self, envelope: Envelope, max_size: int, id_for: Micros, now: Micros | None = None) -> Delivery:
        queries = partial(envelopes.post_queries, envelope, max_size, id_for, now, may_lock=True)
        return self._database.transaction(lambda run: run_queries(run, queries()), index_scans=True)

    def take_message(self, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
        return self._database.transaction(lambda run: messages.take_message(run, worker, job, claim, known, inbox, wait))

    def unread_messages(self, job: str, limit: int) -> list[Link]:
        found = self._database.read("unread_messages", {"job_id": job, "name": inbox_name(""), "limit": limit})
        return list(map(save.link, found))

    def first_links(self, job: str, names: Sequence[str]) -> list[Link]:
        return list(map(save.link, self._database.read("first_links", {"job_id": job, "names": list(names)})))

    def last_items(self, job: str) -> list[Link]:
        return [save.link(row) for row in self._database.read("last_items", {"job_id": job} | TAGS)]
