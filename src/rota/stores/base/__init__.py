"""The protocols that a store implements."""

from rota.stores.base.admin import JobAdmin
from rota.stores.base.channel import WorkerChannel
from rota.stores.base.features import Feature, supports
from rota.stores.base.history import HistoryStore
from rota.stores.base.jobs import JobQueue
from rota.stores.base.lifecycle import Lifecycle
from rota.stores.base.limits import Limits, LimitStore
from rota.stores.base.schedules import ScheduleStore
from rota.stores.base.store import Store
from rota.stores.base.transfer import TransferStore
from rota.stores.base.workers import WorkerRegistry
from rota.stores.base.workflows import WorkflowStore

__all__ = [
    "Feature",
    "HistoryStore",
    "JobAdmin",
    "JobQueue",
    "Lifecycle",
    "LimitStore",
    "Limits",
    "ScheduleStore",
    "Store",
    "TransferStore",
    "WorkerChannel",
    "WorkerRegistry",
    "WorkflowStore",
    "supports",
]
