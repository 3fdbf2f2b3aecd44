"""JSON records of jobs, queues, limits, schedules and workers, as `--json` prints them.

The keys are a stable interface. Timestamps are ISO 8601 in UTC, and durations are in seconds.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from msgspec.structs import asdict, replace

from rota.admin.audit import AuditRecord
from rota.admin.health.problems.kinds import Problem
from rota.admin.queues import Queue
from rota.admin.schedules import Schedule
from rota.admin.stats import Stats
from rota.errors import JobNotFound
from rota.model import AttemptRow, Changed, Migration, State, TransferLock, Waiting, WorkerRow
from rota.model.calls import Call
from rota.model.lasting_keys import LastingKey
from rota.model.legacy_causes import cause_of
from rota.model.workflows import NEVER
from rota.rules.explain import Explanation
from rota.rules.limits.status import LimitStatus
from rota.stores.base import Store
from rota.tasks.job import Job
from rota.tasks.job_record import Record as Record
from rota.tasks.job_record import decode_payload as decode_payload
from rota.tasks.job_record import iso_timestamp as iso_timestamp
from rota.tasks.job_record import job_record as job_record
from rota.tasks.job_record import partition_key, progress_record
from rota.tasks.job_record import split_arguments as split_arguments
from rota.tasks.job_record import to_seconds as to_seconds
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import Redactor
from rota.tasks.steps.saved import SavedStep


def waiting_record(jobs: Waiting | None) -> Record | None:
    return None if jobs is None else asdict(jobs)


def counts_record(states: Mapping[State, int]) -> Record:
    return {state.value: number for state, number in states.items()}


def step_record(step: SavedStep) -> Record:
    return {
        "name": step.name,
        "kind": step.kind,
        "value": decode_payload(step.value),
        "until": iso_timestamp(step.until),
        "jobs": waiting_record(step.jobs),
        "ended_at": iso_timestamp(step.ended_at),
        "took": to_seconds(step.took),
    } | ({} if step.error is None else {"error": step.error})


def attempt_record(row: AttemptRow) -> Record:
    failure = row.failure
    return {
        "attempt": row.attempt,
        "outcome": row.outcome,
        "cause": cause_of(row),
        "ended_at": iso_timestamp(row.ended_at),
        "took": to_seconds(row.took),
        "worker": row.worker,
        "error": None if failure is None else {"type": failure.type, "message": failure.message, "trace": failure.trace},
    }


def schedule_record(schedule: Schedule, redactor: Redactor, states: Mapping[str, State] | None = None) -> Record:
    """Return a schedule's record. `states` has the states of the jobs of its last runs, by id."""
    job = schedule.job
    if job is not None:
        secrets = JobSecrets(redactor, job)
        job = replace(job, args=secrets.arguments_json(), key=secrets.key(job.key))
    return {
        "task": schedule.task,
        "name": schedule.name,
        "cron": schedule.cron,
        "zone": schedule.zone,
        "status": schedule.status,
        "next_at": iso_timestamp(schedule.upcoming[0] if schedule.upcoming else None),
        "upcoming": [iso_timestamp(each) for each in schedule.upcoming],
        "last_at": iso_timestamp(schedule.last_at),
        "missed": schedule.missed,
        "stored": schedule.stored,
        "inherited": list(schedule.inherited),
        "args": None if job is None else decode_payload(job.args),
        "queue": None if job is None else job.queue,
        "priority": None if job is None else job.priority,
        "key": None if job is None else job.key,
        "runs": [{"at": iso_timestamp(at), "job": id, "state": (states or {}).get(id)} for at, id in schedule.runs],
    }


def limit_record(limit: LimitStatus) -> Record:
    """Return the record of a limit partition. `key` is null if the limit has no partition key, or if no job uses the limit."""
    return {
        "name": limit.name,
        "key": partition_key(limit.key),
        "tasks": limit.tasks,
        "size": limit.size,
        "declared": limit.declared,
        "set": limit.set,
        "set_burst": limit.set_burst,
        "key_size": limit.key_size,
        "key_burst": limit.key_burst,
        "running": limit.running,
        "held": limit.held,
        "full": limit.full,
        "burst": limit.burst,
        "left": limit.left,
        "opens_at": iso_timestamp(limit.opens_at),
        "started_at": iso_timestamp(limit.started_at),
        "closed_until": iso_timestamp(limit.closed_until),
        "paused": limit.pause is not None,
        "paused_at": iso_timestamp(limit.pause.at) if limit.pause else None,
        "paused_until": iso_timestamp(limit.pause.until) if limit.pause else None,
        "paused_by": limit.pause.by if limit.pause else None,
    }


def queue_record(queue: Queue) -> Record:
    """Return a queue's record. `paused_at` is null if it is not paused, `paused_until` if the pause has no end time."""
    pause = queue.pause
    return {
        "name": queue.name,
        "states": counts_record(queue.states),
        "jobs": queue.jobs,
        "oldest_run_at": iso_timestamp(queue.oldest),
        "paused": queue.paused,
        "paused_at": None if pause is None else iso_timestamp(pause.at),
        "paused_until": None if pause is None else iso_timestamp(pause.until),
        "paused_by": None if pause is None else pause.by or None,
        "ordered": queue.ordered,
        "ordered_since": iso_timestamp(queue.ordered_since),
        "ordered_is_partial": queue.ordered_is_partial,
        "longest_head": queue.longest_head,
        "longest_backlog": queue.longest_backlog,
    }


def explanation_record(explanation: Explanation) -> Record:
    wait = explanation.wait
    return {
        "id": explanation.id,
        "task": explanation.task,
        "queue": explanation.queue,
        "status": explanation.status.value,
        "run_at": None if explanation.blocked else iso_timestamp(explanation.due),
        "sentences": explanation.sentences,
        "limit": None if explanation.room is None else limit_record(explanation.room),
        "holders": explanation.holders,
        "ahead": explanation.ahead,
        "paused": explanation.pause is not None,
        "paused_until": None if explanation.pause is None else iso_timestamp(explanation.pause.until),
        "moved": None if explanation.seal is None else _transfer_record(explanation.seal),
        "wait": wait
        and {
            "jobs": waiting_record(wait.jobs),
            "step": wait.step,
            "predecessor": wait.predecessor,
            "head": wait.head,
            "ahead": wait.ahead,
        },
        "signals": [] if wait is None else wait.signals,
        "messages": [] if wait is None else wait.messages,
        "any_of": [] if wait is None else wait.any_of,
        "expects": {} if wait is None else wait.expects,
        "halted_by": wait and wait.halted_by,
        "call": call_record(explanation.call),
    }


def call_record(call: Call | None) -> Record | None:
    return None if call is None else asdict(call) | {"progress": progress_record(decode_payload(call.progress))}


def _transfer_record(lock: TransferLock) -> Record:
    return {"from": lock.source, "to": lock.target, "since": iso_timestamp(lock.at), "done": lock.done}


def changed_record(changed: Changed) -> Record:
    """Return the record of a change. `before` is null for an unknown job, and `after` is null for a deleted one."""
    return {
        "id": changed.id,
        "before": None if changed.before is None else changed.before.value,
        "after": None if changed.after is None else changed.after.value,
    }


def worker_record(row: WorkerRow) -> Record:
    return {
        "id": row.id,
        "name": row.name,
        "host": row.host,
        "pid": row.pid,
        "supervisor": row.supervisor,
        "queues": row.queues,
        "excluded_queues": row.excluded,
        "tasks": row.tasks,
        "concurrency": row.concurrency,
        "queue_slots": row.queue_slots,
        "lease": to_seconds(row.lease),
        "version": row.version,
        "started_at": iso_timestamp(row.started_at),
        "lease_until": iso_timestamp(row.lease_until),
        "trouble": row.trouble,
        "fault": row.reported_fault,
        "takes_requests": row.takes_requests,
        "request": row.request,
        "quiet": row.quiet,
    }


def stats_record(stats: Stats) -> Record:
    return {
        "states": counts_record(stats.states),
        "counts": [
            {
                "queue": count.queue,
                "task": count.task,
                "status": count.state.value,
                "jobs": count.jobs,
                "oldest_run_at": None if count.oldest == NEVER else iso_timestamp(count.oldest),
            }
            for count in stats.counts
        ],
        "oldest_wait": to_seconds(stats.oldest_wait),
        "workers": [worker_record(row) for row in stats.workers],
        "store": stats.facts,
    }


def problems_record(problems: Sequence[Problem]) -> Record:
    return {
        "ok": not problems,
        "problems": [
            {
                "kind": each.trouble.value,
                "name": each.name,
                "severity": each.severity.value,
                "text": each.text,
                "jobs": each.jobs,
                "job": each.job,
            }
            for each in problems
        ],
    }


def migrations_record(pending: Sequence[Migration], new: bool) -> Record:
    """Return the record of the pending migrations. `new` is whether the store does not exist yet.

    `older_may_stay` is whether processes with an older Rota can keep running after the migration.
    """
    return {
        "new": new,
        "older_may_stay": new or all(migration.older for migration in pending),
        "migrations": [
            {"name": each.name, "older_may_stay": each.older, "remark": each.remark, "locks": each.locks} for each in pending
        ],
    }


def audit_record(record: AuditRecord) -> dict[str, Any]:
    return asdict(record) | {"at": iso_timestamp(record.at), "subject": record.subject or None}


def key_record(key: LastingKey) -> dict[str, Any]:
    """Return a lasting key as JSON data. `expires_at` is null if it lasts forever."""
    return {
        "task": key.task,
        "key": key.key,
        "job": key.job,
        "created_at": iso_timestamp(key.created_at),
        "expires_at": iso_timestamp(key.expires_at),
    }


def enqueued_record(job: Job[Any], redactor: Redactor, store: Store) -> dict[str, Any]:
    """Return the result of an enqueue as JSON data. A duplicate whose job is gone has only its `id` and `existed`."""
    try:
        return job_record(JobSecrets(redactor, job.row, store).job()) | {"existed": job.existed}
    except JobNotFound:
        if not job.existed:
            raise
        return {"id": job.id, "existed": True}
