"""The released import paths. Only the recording reads this list; the tests read the recorded `surface.json`."""

import re
from importlib import import_module
from pathlib import Path

LISTED = {
    "rota.app": "Rota",
    "rota.bell": "Bell",
    "rota.beside": "Beside",
    "rota.carrying": "",
    "rota.cli": "main",
    "rota.clock": "Micros",
    "rota.codec": "failure_of",
    "rota.context": "CurrentJob current_job",
    "rota.demo.tasks": "app",
    "rota.events": "Event Kind",
    "rota.handle": "Host Job",
    "rota.hooks": "FailedAttempt",
    "rota.lifespan": "Lifespan",
    "rota.logs": "JobFields add_job_fields",
    "rota.mail": (
        "Mailer compose read_folder Letter Delivery MailError MessageRefused NotDelivered DeliveryFailed DeliveryPutOff"
    ),
    "rota.mail.django": "EmailBackend",
    "rota.model": "MOVES",
    "rota.moving": "move look reopen Moved Stage left",
    "rota.operate": "where Stats Step",
    "rota.options": "changed",
    "rota.queues": "Queue",
    "rota.retries": "Polynomial Exponential Fixed Waits ByError Never never",
    "rota.rules.admission": "admit",
    "rota.rules.explain": "Explanation",
    "rota.rules.health": "Problem Trouble",
    "rota.rules.instances": "Instance",
    "rota.rules.limits": "Limit limits_of",
    "rota.rules.retry": "RetryPolicy",
    "rota.rules.rooms": "Room",
    "rota.rules.sizes": "Size",
    "rota.schedules": "Schedule",
    "rota.signals": "Retry Abandon Snooze",
    "rota.stores.base": "Store Line Limits",
    "rota.stores.database": "Steps",
    "rota.stores.foreign": "Dialect Statement",
    "rota.stores.postgres": "open_postgres",
    "rota.stores.sqlite": "open_sqlite open_memory",
    "rota.task": "Task BoundTask NamedTask Desk",
    "rota.testing.contract": "StoreContract",
    "rota.testing.limits_machine": "keep_limits",
    "rota.testing.machine": "compare",
    "rota.testing.pytest_plugin": "rota_app rota_clock rota_url rota_under_test",
    "rota.within": "",
    "rota.worker": "Worker",
    "rota.worker.signs": "Signs",
}
WITH_ALL = ("rota", "rota.stores", "rota.testing")
"""Modules whose whole `__all__` is released."""
WITH_CLASSES = ("rota.errors", "rota.mail.errors", "rota.model")
"""Modules whose public classes are all released."""


def released_names() -> dict[str, list[str]]:
    """Return the released names by module."""
    names = {path: listed.split() for path, listed in LISTED.items()}
    for path in WITH_ALL:
        names[path] = list(import_module(path).__all__)
    for path in WITH_CLASSES:
        defined = [name for name, value in vars(import_module(path)).items() if getattr(value, "__module__", None) == path]
        names.setdefault(path, []).extend(name for name in defined if name[0].isupper())
    return dict(sorted(names.items()))


def documented_names() -> dict[str, list[str]]:
    """Return the names of a later release by module: those of its API reference, and those that its packages export.

    `extras.py` covers `rota.django`, which needs settings.
    """
    names = {path: set(import_module(path).__all__) for path in (*WITH_ALL, "rota.admin", "rota.mail", "rota.stores.base")}
    for page in Path("docs/reference/api").glob("*.md"):
        for path, name in re.findall(r"^(?:::: |## `)([a-z_.]+)\.(\w+)\b", page.read_text(encoding="utf-8"), re.MULTILINE):
            if not path.startswith("rota.django"):
                names.setdefault(path, set()).add(name)
    return {path: sorted(names[path]) for path in sorted(names)}
