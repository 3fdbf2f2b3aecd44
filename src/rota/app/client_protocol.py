"""The part of `Client` that signals and changes to schedules use."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol, TypeVar

from rota.model import Inserted, NewJob
from rota.rules.options import Options
from rota.rules.schedules.runs import Timing
from rota.rules.tenants import Tenant
from rota.stores.base import SignalStore
from rota.tasks.app_protocol import App

if TYPE_CHECKING:
    from rota.stores.transactions.uncommitted import Observer

T = TypeVar("T")


class ClientProtocol(Protocol):
    """`rota.app.client.Client` documents these."""

    app: App
    max_payload: int
    test_transactions: Observer | None

    def check_task(self, job: NewJob) -> None: ...
    def expected_post(self, id: str, connection: object) -> Inserted | None: ...
    def with_declared_key(self, job: NewJob) -> NewJob: ...
    def declared_schedule(self, task: str, name: str) -> Timing | None: ...
    def defaults(self, name: str, connection: object = None) -> Options: ...
    def joined_connection(self, connection: object) -> object: ...
    def has_tenants(self) -> bool: ...
    def tenant(self, named: str | None = None) -> Tenant | None: ...
    async def as_caller(self, call: Callable[[], T]) -> T: ...
    def signal_store(self) -> SignalStore: ...
    async def in_thread(self, call: Callable[[], T], *, may_wait: bool = False) -> T: ...
