"""The names of the stored series that are not history. See `rota.stores.shared.series`."""

from __future__ import annotations

from hashlib import blake2b

RESUMED, WORKERS = "resumed", "workers"
"""When queues were resumed, and the names of workers."""
USAGE, STACK_REQUESTS, STACKS, DECLARATIONS = "usage", "stack-requests", "stacks", "declarations"
SUPERVISOR_REQUESTS = "supervisor-requests"
"""The series about live workers, which a transfer leaves behind."""
STREAKS, STREAKS_VERSION = "streaks", "streaks-version"
"""One row for each task, and the row that every change of them swaps; see `rota.rules.history.streaks`."""
APP_RETENTIONS = "app-retentions"
"""One row for all tasks; see `rota.stores.shared.app_retentions`."""
TENANTS, TENANTS_SINCE = "tenants", "tenants-since"
"""One row for each tenant's name, and one for all; see `rota.stores.shared.tenants`."""
AUDIT, AUDIT_SUBJECTS = "audit", "audit-subjects"
AUDIT_JOBS = tuple(f"audit-jobs-{shard}" for shard in range(32))
"""The audit log; see `rota.admin.audit`."""
HOOK_NOTICES = "hook-notices"
"""The rescued jobs that other workers have hooks for. Positions increase, and are roughly the times of writing."""
HOOK_NOTICES_VERSION = "hook-notices-version"
"""One row that every change of those notices swaps: the last position in use, and a nonce."""
CELERY_NOTICES, CELERY_NOTICES_VERSION = "celery-notices", "celery-notices-version"
"""The notices of Celery jobs, at random positions. Workers poll them, so their jobs are values of their own."""


def position_of(name: str) -> int:
    """Return the position of the row about a name, in a series with one row for each."""
    return int.from_bytes(blake2b(name.encode(errors="replace"), digest_size=6).digest(), "big")
