"""A finished job stays for as long as its task, or any app that may own it, keeps it."""

from rota._utils.clock import SECOND
from rota.model import FINAL, NEVER, State, WorkerRow
from rota.model.admin import PruneRule
from rota.rules import retention
from rota.stores.shared import worker_retentions

FAILED, SUCCEEDED = State.FAILED, State.SUCCEEDED


def keeping(age):
    """Return the retention of an app that prunes only failed jobs."""
    return dict.fromkeys(FINAL, NEVER) | {FAILED: age}


def worker(app, *tasks, **own):
    return WorkerRow(
        "w",
        name="w",
        host="host",
        pid=1,
        queues=None,
        tasks=list(tasks),
        concurrency=1,
        lease=SECOND,
        version="0",
        retentions=own,
        app_retention=app,
    )


def test_retention_has_a_minimum_of_three_seconds_for_successes_and_a_minute_for_failures():
    assert retention.retention({SUCCEEDED: 1, FAILED: 0}) == {SUCCEEDED: 3 * SECOND, FAILED: 60 * SECOND}


def test_a_worker_prunes_by_the_longest_period_of_a_tasks_apps():
    stored = {"shorter": keeping(1), "longer": keeping(7), "shared": keeping(5), "own": keeping(7)}
    ages, by_task = retention.in_force(keeping(5), {"own": {FAILED: 2}}, stored, [worker(keeping(9), "shared")])
    assert ages == {FAILED: 9}
    assert by_task == {"shorter": {FAILED: 5}, "longer": {FAILED: 7}, "own": {FAILED: 2}}


def test_jobs_whose_period_is_unknown_stay():
    app = keeping(5)
    only_mine = ({FAILED: NEVER}, {"mine": {FAILED: 5}})
    assert retention.in_force(app, {}, {"mine": app, "shared": app}, [worker(None, "shared")]) == only_mine
    assert retention.in_force(app, {}, {"mine": app}, [], spare_unknown=True) == only_mine
    assert retention.with_own_states({}, [{FAILED: NEVER}]) == {}


def test_an_apps_stored_period_is_not_shortened_while_another_worker_runs():
    live = [worker(keeping(9), "a"), worker(None, "b")]
    stored = retention.of_apps("abc", keeping(5), dict.fromkeys("abc", keeping(7)), live)
    assert stored == {"a": keeping(9), "b": keeping(7), "c": keeping(5)}


def test_a_tasks_stored_period_is_the_longest_in_force():
    app = keeping(5)
    own = {FAILED: 2}
    assert retention.longest_own("a", own, app, {}, []) == own
    assert retention.longest_own("a", own, app, {}, [worker(keeping(9))]) == {FAILED: 9}
    assert retention.longest_own("a", own, app, {FAILED: 7}, [worker(None)]) == {FAILED: 7}
    assert retention.longest_own("a", {}, app, {}, [worker(keeping(9), a=own)]) == {FAILED: 5}


def test_each_task_is_pruned_by_at_most_one_rule():
    own = {"a": {FAILED: NEVER}, "b": {FAILED: 9}, "c": {SUCCEEDED: 1}}
    rules = list(retention.rules({FAILED: 5}, own).values())
    assert rules == [PruneRule(FAILED, 5, ("a", "b"), others=True), PruneRule(FAILED, 9, ("b",))]


def test_a_workers_periods_are_stored_as_it_reports_them():
    for row in (worker(None), worker(keeping(5), a={FAILED: 2})):
        assert worker_retentions.decode(worker_retentions.encode(row)) == (row.retentions, row.app_retention)
