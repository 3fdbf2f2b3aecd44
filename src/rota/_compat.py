"""Import paths and names of earlier releases, served without a deprecation warning.

A warning would break programs that treat warnings as errors. Rota's own code and docs use the current names only.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec
from operator import methodcaller
from types import ModuleType, new_class
from typing import TYPE_CHECKING, Protocol, cast

from rota._utils.celery_hints import celery_hint, present_names
from rota._utils.wakeup import Wakeup
from rota.app import Rota
from rota.app.client import Client
from rota.model import WorkerRow
from rota.stores.base import ExtendedStore, Feature
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.task import Task

if TYPE_CHECKING:  # importing it would load importlib.resources
    from importlib.abc import Loader

MOVED_MODULES: dict[str, tuple[str, ...]] = {
    "rota.bell": ("rota._utils.wakeup",),
    "rota.beside": ("rota.worker.embedded.worker",),
    "rota.carrying": ("rota.tasks.propagation",),
    "rota.clock": ("rota._utils.clock",),
    "rota.codec.wire": ("rota.codec.json_values", "rota.codec.values"),
    "rota.context": ("rota.tasks.current_job",),
    "rota.demo": ("rota.cli.demo",),
    "rota.demo.tasks": ("rota.cli.demo.tasks",),
    "rota.events": ("rota.tasks.events",),
    "rota.handle": ("rota.tasks.job",),
    "rota.hooks": ("rota.tasks.hooks.registry",),
    "rota.ids": ("rota._utils.ids",),
    "rota.isolation": ("rota.execution.isolation.child",),
    "rota.lifespan": ("rota.worker.embedded.asgi",),
    "rota.mail.letter": ("rota.mail.message.letter", "rota.mail.delivery"),
    "rota.moving": ("rota.admin.transfer",),
    "rota.moving.move": ("rota.admin.transfer.transfer",),
    "rota.operate": ("rota.admin.health.check", "rota.admin.stats", "rota.admin.jobs"),
    "rota.options": ("rota.rules.options",),
    "rota.queues": ("rota.admin.queues",),
    "rota.rules.admission": ("rota.rules.limits.admission",),
    "rota.rules.cron": ("rota.rules.schedules.cron",),
    "rota.rules.health": ("rota.admin.health.problems.kinds",),
    "rota.rules.limit_status": ("rota.rules.limits.status",),
    "rota.rules.instances": ("rota.rules.limits.partitions",),
    "rota.rules.policies": ("rota.rules.retry.policies",),
    "rota.rules.rooms": ("rota.rules.limits.status",),
    "rota.rules.sizes": ("rota.rules.limits.sizes",),
    "rota.schedules": ("rota.admin.schedules",),
    "rota.signals": ("rota.model.control",),
    "rota.stores.base.contention": ("rota.stores.base.extended",),
    "rota.stores.base.options": ("rota.stores.base.extended",),
    "rota.stores.base.queries": ("rota.stores.base.search",),
    "rota.stores.base.workflows": ("rota.stores.base.dependencies",),
    "rota.stores.database": ("rota.stores.base.dialect", "rota.stores.sql.database"),
    "rota.stores.foreign": ("rota.stores.base.dialect",),
    "rota.task": ("rota.tasks.task", "rota.tasks.named_task"),
    "rota.within": ("rota.stores.transactions",),
    "rota.worker.signs": ("rota.worker.liveness",),
}
"""Each old module, with the modules that hold its contents now."""

LAZY_MODULES = frozenset({"rota.admin", "rota.rules.explain"})
"""Public modules that `import rota` does not load, but that programs may use without importing them."""

RENAMED: dict[str, dict[str, str]] = {
    "rota.bell": {"Bell": "Wakeup"},
    "rota.beside": {
        "Beside": "EmbeddedWorker",
        "BesideOptions": "EmbeddedWorkerOptions",
        "Terminator": "SigtermHandler",
        "off_loop": "run_in_thread",
    },
    "rota.carrying": {"Carried": "ContextPropagator"},
    "rota.clock": {"at": "to_datetime", "moment": "to_timestamp", "span": "to_duration"},
    "rota.codec.wire": {
        "write": "encode_json",
        "revive": "decode_hook",
        "weigh": "check_size",
        "refusal": "encoding_error",
        "behind": "user_cause",
        "parts": "children",
        "a_type": "describe_type",
        "lower": "encode_hook",
        "Formless": "NotSerializable",
    },
    "rota.events": {"Kind": "EventKind", "log_overruled": "log_ignored_outcome"},
    "rota.handle": {"Host": "JobClient"},
    "rota.hooks": {"INSIDE": "BEFORE_HOOKS"},
    "rota.isolation": {"Given": "JobRequest", "START": "START_TIMEOUT", "Tell": "SendMessage"},
    "rota.mail.letter": {"Letter": "RenderedMessage"},
    "rota.model": {
        "Ample": "FastClaim",
        "Ask": "ClaimRequest",
        "Closing": "Cooldown",
        "Ended": "Completion",
        "Flow": "Throughput",
        "MOVES": "TRANSITIONS",
        "Mended": "RepairProgress",
        "Move": "Transition",
        "Places": "Permits",
        "Pulse": "HeartbeatResult",
        "RoomRow": "LimitState",
        "Round": "AdmissionResult",
        "Seal": "TransferLock",
        "Turn": "FinishResult",
        "Vitals": "StoreHealth",
        "Walk": "RepairPhase",
        "Whole": "ExportedJob",
    },
    "rota.moving": {"Moved": "TransferResult"},
    "rota.moving.move": {"Tell": "ProgressCallback", "Moved": "TransferResult"},
    "rota.operate": {"STEP": "BATCH_SIZE", "moved": "was_applied", "Tell": "ProgressCallback", "untold": "no_progress"},
    "rota.options": {
        "LARGEST": "MAX_INT32",
        "Executes": "SupportsExecute",
        "HasCursors": "SupportsCursor",
        "OwnConnection": "UserConnection",
        "given_after": "explicit_options",
    },
    "rota.queues": {"listed": "build_queues", "in_force": "active_pauses"},
    "rota.rules.health": {"Trouble": "ProblemKind"},
    "rota.rules.instances": {"by_name": "bind_arguments", "Instance": "Partition", "instances_of": "partitions_of"},
    "rota.rules.policies": {"Asked": "FunctionPolicy", "Wait": "WaitFunction"},
    "rota.rules.rooms": {"Room": "LimitStatus"},
    "rota.rules.sizes": {"alike": "equivalent", "in_words": "describe_size"},
    "rota.signals": {"Signal": "JobControl"},
    "rota.stores.base": {"Line": "WorkerChannel"},
    "rota.stores.database": {"Link": "Connection", "through": "run_steps"},
    "rota.stores.foreign": {"Elsewhere": "WrongDatabase"},
    "rota.task": {"Desk": "Enqueuer"},
    "rota.within": {
        "AsyncForeign": "AsyncConnectionAdapter",
        "Elsewhere": "WrongDatabase",
        "Foreign": "ConnectionAdapter",
        "awork": "arun_steps",
        "blocking": "sync_adapter",
        "of_coroutines": "async_adapter",
        "work": "run_steps",
    },
    "rota.worker.signs": {"Signs": "Liveness", "Unwatched": "NullLiveness"},
}
"""The old names of each module, with their current names.

Old names that a package lists in `__all__` (`rota.Move`, `rota.Kind`, `rota.mail.Letter`, `rota.stores.Line`) are assigned
in that package, so that type checkers see them.
"""

ROLES: dict[str, dict[str, tuple[str, ...]]] = {
    "rota.stores.base.contention": {"ContendedStore": ("try_insert", "locked_jobs")},
    "rota.stores.base.gates": {"GatedStore": Feature.GATES.value},
    "rota.stores.base.limits": {"ReservationStore": Feature.RESERVED_STARTS.value},
    "rota.stores.base.options": {"ExpiringStore": Feature.EXPIRY.value, "DebouncingStore": Feature.DEBOUNCE.value},
    "rota.stores.base.queries": {
        "JobCounter": Feature.FAST_COUNTS.value,
        "JobScanner": Feature.SCAN.value,
        "LimitInspector": Feature.LIMIT_JOBS.value,
    },
    "rota.stores.base.workers": {"RollingDeployStore": Feature.ROLLING_DEPLOYS.value},
}
"""The protocols that `ExtendedStore` replaced, with their methods. They are not aliases: a store that inherits from one would
seem to have every feature."""

_ENQUEUER_METHODS = {
    "atake": "aenqueue",
    "atake_many": "aenqueue_many",
    "carry": "capture_context",
    "restore": "restore_context",
    "take": "enqueue",
}

RENAMED_MEMBERS: dict[type, dict[str, str]] = {
    Client: _ENQUEUER_METHODS,
    Enqueuer: _ENQUEUER_METHODS,
    Rota: {
        **{name: f"_{name}" for name in ("hooks", "including_modules", "lazy_store", "limit_registry", "propagator")},
        **{name: f"_{name}" for name in ("runtime", "schedule_registry", "settings", "task_defaults")},
        "athere": "astore_exists",
        "carried": "_propagator",
        "holding": "_lazy_store",
        "limiting": "_limit_registry",
        "there": "store_exists",
        "timetable": "_schedule_registry",
    },
    Task: {"desk": "client"},
    Wakeup: {"ring": "notify"},
    WorkerRow: {"fallen": "crashed"},
}
"""The old method and attribute names of each class, with their current names. `Worker`, which is imported only when it is
needed, keeps its own."""


def install() -> None:
    """Make the old paths importable, and add the old names to the modules and classes that stayed."""
    sys.meta_path.append(_Finder())
    for path in (RENAMED.keys() | ROLES.keys()) - MOVED_MODULES.keys():
        _add_old_names(import_module(path))
    for package in ("rota.codec", "rota.rules", "rota.stores", "rota.stores.base"):
        vars(import_module(package))["__getattr__"] = partial(submodule, package)
    for cls, members in RENAMED_MEMBERS.items():
        for old, new in members.items():
            setattr(cls, old, vars(cls).get(new) or _attribute_alias(new))
    Rota.__dir__ = _current_names  # type: ignore[method-assign,assignment]


def _current_names(app: Rota) -> list[str]:
    """Keep the old names out of a shell's completion."""
    return [name for name in present_names(app) if name not in RENAMED_MEMBERS[Rota]]


def _attribute_alias(name: str) -> property:
    """Return a property that reads and writes the instance attribute `name`."""
    return property(lambda self: getattr(self, name), lambda self, value: setattr(self, name, value))


def submodule(package: str, name: str) -> ModuleType:
    """Return an old or lazy module as an attribute of its package, as in `import rota; rota.operate`."""
    if (path := f"{package}.{name}") not in MOVED_MODULES and path not in LAZY_MODULES:
        hint = celery_hint("module", [name]) if package == "rota" else ""
        raise AttributeError(f"module {package!r} has no attribute {name!r}" + (f". {hint}" if hint else ""))
    return import_module(path)


class _Finder:
    """Finds and loads an old module as a copy of the names in its successors."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _, name = fullname.partition(".")
        if package == "rota" and (hint := celery_hint("module", [name])):  # `from rota import …` ends up here
            raise ModuleNotFoundError(f"cannot import name {name!r} from 'rota'. {hint}", name="rota")
        if fullname not in MOVED_MODULES:
            return None
        is_package = any(other.startswith(f"{fullname}.") for other in MOVED_MODULES)
        return ModuleSpec(fullname, cast("Loader", self), is_package=is_package)

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create a plain module."""

    def exec_module(self, module: ModuleType) -> None:
        if module.__name__ == "rota.moving":
            import_module("rota.moving.move")  # first: importing it later would replace the function `move` with the module
        for path in MOVED_MODULES[module.__name__]:
            names = vars(import_module(path))
            vars(module).update({name: value for name, value in names.items() if not name.startswith("_")})
        _add_old_names(module)


def _add_old_names(module: ModuleType) -> None:
    for old, new in RENAMED.get(module.__name__, {}).items():
        setattr(module, old, getattr(module, new))
        if hasattr(module, "__all__"):
            module.__all__.append(old)
    for role, methods in ROLES.get(module.__name__, {}).items():
        members = {"__module__": module.__name__, **{name: getattr(ExtendedStore, name) for name in methods}}
        setattr(module, role, new_class(role, (Protocol,), exec_body=methodcaller("update", members)))
