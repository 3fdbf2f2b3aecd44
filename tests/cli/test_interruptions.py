"""Whatever stops a change of jobs, the audit log has what was committed, and the user gets the count."""

from __future__ import annotations

import signal

import pytest

from rota.admin import audit, jobs
from rota.errors import StoreError, StoreUnavailable

CHANGES = {
    "delete": ["delete", "--status", "cancelled"],
    "search": ["delete", "--search", "acme"],
    "retry": ["retry", "--status", "cancelled", "--search", "acme"],
    "followers": ["retry", "--status", "cancelled", "--followers"],
    "ids": ["retry"],
}


@pytest.fixture
def ids(shop, monkeypatch):
    for module in ("jobs", "bulk", "followers"):
        monkeypatch.setattr(f"rota.admin.{module}.BATCH_SIZE", 50)
    ids = [job.id for job in shop.greet.enqueue_many([("acme",)] * 110)]
    shop.app.change("cancel", ids)
    return ids


@pytest.fixture(autouse=True)
def _default_handlers():
    """A test run in the background ignores SIGINT, and a command leaves ignored signals alone."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, previous)


def before_call(monkeypatch, module, name, numbers, act):
    real = getattr(module, name)
    calls = []

    def wrapper(*args, **options):
        calls.append(args)
        if len(calls) in numbers:
            act()
        return real(*args, **options)

    monkeypatch.setattr(module, name, wrapper)


def fail():
    raise StoreUnavailable("the store is unavailable")


@pytest.mark.parametrize(("how", "number"), list(zip(CHANGES, [signal.SIGINT, signal.SIGTERM] * 3, strict=False)))
def test_a_signal_after_a_commit_is_deferred_until_the_audit_record_is_written(shop, call, ids, monkeypatch, how, number):
    before_call(monkeypatch, jobs, "was_applied", [51], lambda: signal.raise_signal(number))  # after the second commit
    result = call.result("jobs", *CHANGES[how], *(ids if how == "ids" else ()), "--yes")
    [record] = shop.app.audit_log()
    left = len(shop.app.jobs(status="cancelled", limit=2_000))
    assert (result.exit_code, record.jobs, left <= 11) == (128 + number, 100, True)
    assert result.stderr.split()[1] == "100"


def test_a_store_error_leaves_a_record_and_a_way_to_resume(shop, call, ids, monkeypatch):
    before_call(monkeypatch, jobs, "change", [2], fail)
    result = call.result("jobs", "delete", "--search", "acme", "--yes")
    assert (result.exit_code, result.stderr.splitlines()[0]) == (1, f"deleted 50 jobs; resume with --before {ids[60]}")
    assert call("jobs", "delete", "--search", "acme", "--yes", "--before", ids[60]) == "deleted 60 of 60 jobs\n"
    assert [each.jobs for each in shop.app.audit_log()] == [60, 50]


def test_a_refused_record_is_written_later(shop, call, ids, monkeypatch):
    def refuse():
        raise StoreError("the store is full")

    before_call(monkeypatch, audit, "record", [1, 3], refuse)
    assert call.result("jobs", "delete", "--search", "acme", "--yes").stderr == ""
    assert [[each.jobs for each in shop.app.audit_log(job=id)] for id in (ids[0], ids[-1])] == [[110]] * 2


def test_a_closed_pipe_moves_the_count_to_stderr(shop, call, ids, monkeypatch):
    def closed(_record):
        raise BrokenPipeError

    monkeypatch.setattr("rota.cli.commands.jobs.bulk.write_json", closed)
    monkeypatch.setattr("rota.cli.group._discard_stdout", lambda: None)
    result = call.result("jobs", "delete", "--search", "acme", "--yes", "--json")
    assert (result.exit_code, result.stderr, shop.app.audit_log()[0].jobs) == (141, "deleted 110 jobs\n", 110)


def test_an_interrupted_purge_is_recorded(shop, call, ids, monkeypatch):
    monkeypatch.setattr(jobs, "BATCH_SIZE", 1)
    before_call(monkeypatch, audit, "record", [2], lambda: signal.raise_signal(signal.SIGTERM))
    result = call.result("purge", "--cancelled", "0", "--yes")
    assert (result.exit_code, result.stderr) == (143, "purged 20 jobs (20 cancelled)\n")
    assert [each.jobs for each in shop.app.audit_log()] == [20]
