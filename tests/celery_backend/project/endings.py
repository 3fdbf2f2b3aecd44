"""A task ends once, on every pool."""

import os
import signal
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

import mill
import processes
import pytest
import till
from celery import chord
from mill import events, note
from processes import eventually, get
from till import LIMIT

from rota import Rota
from rota.admin.celery_jobs import notices
from rota.celery.values import values_at

STORE = os.environ["SHOP_STORE"]


@contextmanager
def working(pool, queue=None, **variables):
    queue = queue or uuid4().hex
    command = ("-m", "celery", "-A", "till", "worker")
    with processes.working("-P", pool, "-c", "8" if pool == "threads" else "2", "-Q", queue, command=command, **variables) as p:
        p.queue = queue
        yield p
        p.terminate()  # the next worker's readiness probe would wait for the reply of a killed one
        p.wait(60)


def send(worker, task, name, *args, **options):
    ship, refund = (mill.record.si(f"{word} {name}").set(queue=worker.queue) for word in ("ship", "refund"))
    return task.apply_async([name, *args], queue=worker.queue, link=ship, link_error=refund, **options)


def follow_ups(worker):
    """Return the tasks that others have sent, once none is left to run."""
    with Rota(STORE) as rota:
        eventually(lambda: not rota.jobs(queue=worker.queue, status=["queued", "running", "scheduled"]))
    return sorted(each for each in events() if each.startswith(("ship", "refund", "late")))


def test_a_thread_that_outlasts_its_time_limit_stores_and_sends_nothing():
    with working("threads") as worker:
        names = ("return", "raise", "send", "update", "retry", "replace")
        results = {name: send(worker, till.plain, name, name, time_limit=LIMIT) for name in names}
        results["own"] = send(worker, till.own_call, "own", time_limit=LIMIT)
        for name in results:
            eventually(lambda name=name: f"refund {name}" in events())
            note(f"go {name}")
            eventually(lambda name=name: f"after {name}" in events() or f"started {name}" not in events())
        assert follow_ups(worker) == sorted(f"refund {name}" for name in results)
        assert {type(each.result).__name__ for each in results.values()} == {"TimeLimitExceeded"}


@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_a_task_that_returns_before_its_time_limits_succeeds(pool):
    with working(pool) as worker:
        result = send(worker, till.just_in_time, "a", time_limit=LIMIT + 0.5, soft_time_limit=LIMIT)
        eventually(lambda: "after a" in events() or "refund a" in events())
        assert (follow_ups(worker), result.state, "handled" in events()) == (["ship a"], "SUCCESS", True)


def test_a_soft_limit_covers_before_start_and_ends_at_replace():
    with working("prefork") as worker:
        stuck = send(worker, till.slow_start, "stuck", soft_time_limit=LIMIT)
        replaced = send(worker, till.slow_replacement, "replaced", soft_time_limit=LIMIT)
        eventually(lambda: {"after stuck", "after replaced"} <= set(events()))
        assert follow_ups(worker) == ["refund stuck", "ship replaced"]
        assert (type(stuck.result).__name__, replaced.state) == ("SoftTimeLimitExceeded", "SUCCESS")


@pytest.mark.parametrize("pool", ["gevent", "solo"])
def test_limits_revoke_and_a_cold_shutdown_stop_a_task(pool):
    with working(pool) as worker:
        if pool == "solo":
            assert get(till.where.apply_async(["w"], queue=worker.queue)) == [True, "open"]
        else:
            assert get(till.fork.apply_async(["f"], queue=worker.queue)) == -signal.SIGTERM
        limited = send(worker, till.plain, "limited", time_limit=LIMIT, soft_time_limit=0.2)  # the soft one has no effect
        revoked = send(worker, till.plain, "revoked")
        eventually(lambda: "started revoked" in events())
        revoked.revoke(terminate=True)
        eventually(lambda: {"after limited", "after revoked", "refund limited"} <= set(events()) and revoked.ready())
        assert (limited.state, revoked.state, follow_ups(worker)) == ("FAILURE", "REVOKED", ["refund limited"])
        cut = send(worker, till.plain, "cut")
        eventually(lambda: "started cut" in events())
        worker.send_signal(signal.SIGQUIT)
        assert (worker.wait(60), cut.state) == (1, "FAILURE")
        assert "active [('plain', ['cut'])]" in events()


def test_a_pool_process_cleans_up_before_it_is_killed():
    with working("prefork") as worker:
        assert f"serves {[worker.queue]}" in events()
        assert get(till.fork.apply_async(["f"], queue=worker.queue)) == -signal.SIGTERM
        results = [send(worker, till.locking, name, name == "swallows", time_limit=LIMIT) for name in ("limited", "swallows")]
        eventually(lambda: events().count("on_failure") == 2)
        assert {"unlocked limited", "after limited", "process exits", "unlocked swallows"} <= set(events())
        assert {type(each.result).__name__ for each in results} == {"TimeLimitExceeded"}
        with Rota(STORE) as rota:
            eventually(lambda: not notices(rota.store)[1])
        assert follow_ups(worker) == ["refund limited", "refund swallows"]
        cut = send(worker, till.locking, "cut")
        eventually(lambda: "started cut" in events())
        worker.send_signal(signal.SIGQUIT)
        assert (worker.wait(60), cut.state) == (1, "FAILURE")
        assert "active [('till.locking', ['cut'])]" in events()


def test_every_outcome_outlasts_a_backend_outage_and_leaves_no_arguments():
    with working("prefork", UNRELIABLE="1", FORGET="1") as worker, Rota(STORE) as rota:
        retried = send(worker, till.fail_twice, "retried")
        eventually(lambda: "refund retried" in events())
        assert (follow_ups(worker), retried.state) == (["refund retried"], "FAILURE")
        body = chord([till.plain.s("part").set(queue=worker.queue)], mill.record.si("late body")).delay()
        eventually(lambda: "started part" in events())
        Path("down").touch()
        try:
            note("go raised")
            note("go part")
            results = [
                body.parent[0],
                send(worker, till.plain, "limited", time_limit=0.2),
                send(worker, till.plain, "raised", "raise"),
                send(worker, till.plain, "expired", countdown=0.1, expires=0.01),
            ]
            eventually(lambda: all(f"refused {each.id}" in events() for each in results))
            eventually(lambda: not rota.jobs(queue=worker.queue, status="running"))
        finally:
            Path("down").unlink()
        eventually(lambda: all(each.ready() for each in (*results, body)) and not notices(rota.store)[1])
        errors = [type(each.result).__name__ for each in (body, *results)]
        assert errors == ["ChordError", "ConnectionError", "TimeLimitExceeded", "ConnectionError", "TaskRevokedError"]
        assert follow_ups(worker) == ["refund limited", "refund raised", "refund retried"]
        assert {job.status for job in rota.jobs(queue=worker.queue)} <= {"cancelled"}  # which the next pruning deletes
        assert not [
            key for key, value, _ in values_at(STORE).dump() if worker.queue in str(value) and not key.startswith("celery-")
        ]


@pytest.mark.parametrize(("pool", "then"), [("prefork", "return"), ("prefork", "send"), ("threads", "return")])
def test_a_task_whose_lease_was_lost_stores_and_sends_nothing(pool, then):
    with working(pool, LEASE="5") as stalled:
        result = send(stalled, till.plain, "a", then)
        eventually(lambda: "started a" in events())
        with working("threads", stalled.queue):
            stalled.send_signal(signal.SIGSTOP)
            eventually(lambda: "refund a" in events())
            note("go a")
            if then == "send":  # its pool process was not stopped
                eventually(lambda: "after a" in events())
            stalled.send_signal(signal.SIGCONT)
            stalled.terminate()
            stalled.wait(60)
            assert (follow_ups(stalled), result.state) == (["refund a"], "FAILURE")


def test_gevent_keeps_its_lease_while_a_task_does_not_yield():
    with working("gevent", LEASE="9") as worker, Rota(STORE) as rota:
        result = send(worker, till.block, "a")
        eventually(lambda: "started a" in events())
        leases = set()
        eventually(
            lambda: leases.update(each.lease_until for each in rota.workers() if each.pid == worker.pid) or len(leases) > 2
        )
        note("go a")
        assert (get(result), follow_ups(worker)) == ("charged", ["ship a"])
