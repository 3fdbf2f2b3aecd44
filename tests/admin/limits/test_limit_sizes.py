"""Sizes of limits that are set at run time, and limits that are no longer in the code."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from rota import ConfigError, Limit, Rota, State
from rota.admin.limits import list_limits, set_size
from rota.rules.limits.sizes import read_size
from support.app_helpers import admitted
from support.apps import Clock
from support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def test_an_override_applies_immediately_and_until_it_is_cleared(clocked: Rota, clock: Clock) -> None:
    clocked.task(name="call", rate="1/h")(lambda: None)
    for _ in range(4):
        clocked.send("call")
    assert len(clocked.drain()) == 1
    clocked.set_limit("rate of call", "1/s")
    clock.forward(1)
    assert len(clocked.drain()) == 1
    [partition] = clocked.limits()
    assert (partition.size, partition.declared, partition.set, partition.held, partition.tasks) == (
        "1/s",
        "1/h",
        "1/s",
        2,
        ["call"],
    )
    clocked.set_limit("rate of call", None)
    clock.forward(1)
    assert clocked.drain() == []
    [partition] = clocked.limits()
    assert (partition.size, partition.set, partition.full) == ("1/h", None, True)


@pytest.mark.parametrize("size", [3, "3"])
def test_a_concurrency_limit_is_set_as_a_number_or_as_text(clocked: Rota, size: int | str) -> None:
    clocked.task(name="build", concurrency=1)(lambda: None)
    for _ in range(4):
        clocked.send("build")
    clocked.set_limit("concurrency of build", size)
    _, got = admitted(clocked, slots=8)
    assert (len(got.claimed), got.held) == (3, 1)


@pytest.mark.parametrize("store_url", ["memory"], indirect=True)
@pytest.mark.parametrize(
    ("name", "size", "message"),
    [
        ("rate of call", 5, r"size 5: limit 'rate of call' is a rate \(10/m in the code of task call\)"),
        ("rate of call", "often", r"size 'often' is not a valid rate"),
        ("rate of call", 0, r"size 0: from 1 to"),
        ("rate of call", True, r"size True: a concurrency limit must"),
        ("rate of cal", "5/m", r"no limit is named 'rate of cal': the limits of this app are 'rate of call'"),
        ("", "5/m", r"limit='': a limit must be a string"),
    ],
)
def test_set_limit_refuses_an_unknown_limit_or_an_invalid_size(app: Rota, name: str, size: Any, message: str) -> None:
    app.task(name="call", rate="10/m")(lambda: None)
    with pytest.raises(ConfigError, match=message):
        app.set_limit(name, size)
    assert app.store.overrides() == {}


@pytest.mark.parametrize(
    ("option", "right", "wrong"), [({"rate": "1/h"}, "5/m", "5"), ({"concurrency": 1}, "5", "5/m")], ids=["rate", "concurrency"]
)
def test_without_the_code_the_store_shows_the_kind_of_a_limit(app: Rota, option: Any, right: str, wrong: str) -> None:
    task = app.task(name="call", **option)(lambda: None)
    name = task.limits[0].name
    with app.beside():
        task.enqueue().wait(PATIENCE)
        with pytest.raises(ConfigError, match="pass a size of that kind"):
            set_size(app.store, None, name, wrong, now=None)
        assert set_size(app.store, None, name, right, now=None)[1] is None
        assert [each.size for each in list_limits(app.store, registry=None, now=None)] == [right]
        app.store.set_limit(name, read_size(wrong))
        assert [(each.set, each.size) for each in list_limits(app.store, registry=None, now=None)] == [(wrong, None)]


def test_a_job_that_started_under_a_concurrency_limit_does_not_make_it_a_rate(app: Rota) -> None:
    app.task(name="build", concurrency=1)(lambda: None).enqueue()
    admitted(app, slots=1)
    assert [row.started_at for row in app.store.partitions()] == [None]


def test_without_the_code_a_key_of_a_limit_without_keys_is_refused(app: Rota) -> None:
    app.task(name="call", rate="1/h")(lambda: None).enqueue()
    app.drain()
    with pytest.raises(ConfigError, match="have no keys"):
        set_size(app.store, None, "rate of call", "5/m", now=None, key='"acme"')


def test_an_override_that_cannot_be_checked_is_not_reported_as_in_force(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    app.set_limit("partner", "5/m")
    assert "workers ignore the size 5/m unless their code has a rate named 'partner'" in caplog.text
    [partition] = app.limits()
    assert (partition.name, partition.set, partition.size, partition.declared, partition.tasks, partition.full) == (
        "partner",
        "5/m",
        None,
        None,
        [],
        False,
    )
    app.set_limit("partner", None)
    assert app.limits() == []


def test_limits_are_listed_by_name_before_any_job_met_them(app: Rota) -> None:
    app.task(name="call", rate="10/m", concurrency=Limit(2, key=lambda tenant: tenant, name="a"))(lambda tenant: None)
    assert [(partition.name, partition.size, partition.running, partition.held) for partition in app.limits()] == [
        ("a", "2", 0, 0),
        ("rate of call", "10/m", 0, 0),
    ]


def test_limits_can_be_listed_and_set_from_a_coroutine(app: Rota) -> None:
    app.task(name="call", rate="10/m")(lambda: None)

    async def change() -> str | None:
        await app.aset_limit("rate of call", "5/m")
        [partition] = await app.alimits()
        return partition.size

    assert asyncio.run(change()) == "5/m"


def test_a_limit_that_was_removed_from_the_code_holds_no_jobs(store_url: str, clock: Clock) -> None:
    if store_url == "memory://":
        return  # nobody else can look there
    with Rota(store_url, clock=clock) as old:
        old.task(name="call", rate="1/h")(lambda: None)
        jobs = [old.send("call") for _ in range(3)]
        assert len(old.drain()) == 1
    with Rota(store_url, clock=clock) as new:
        new.task(name="other")(lambda: None)
        assert new.drain() == []
        assert [new.get(job.id).status for job in jobs[1:]] == [State.HELD] * 2
        new.task(name="call")(lambda: None)
        assert len(new.drain()) == 2
        assert [new.get(job.id).status for job in jobs] == [State.SUCCEEDED] * 3


def test_a_removed_limit_holds_no_jobs_while_other_limits_remain(store_url: str, clock: Clock) -> None:
    if store_url == "memory://":
        return  # nobody else can look there
    with Rota(store_url, clock=clock) as old:
        old.task(name="call", rate="1/h")(lambda: None)
        old.task(name="build", concurrency=1)(lambda: None)
        for _ in range(3):
            old.send("call")
        assert len(old.drain()) == 1
    with Rota(store_url, clock=clock) as new:
        new.task(name="call")(lambda: None)
        new.task(name="build", concurrency=1)(lambda: None)
        clock.forward(60)  # a partition with held jobs is checked this often
        assert len(new.drain()) == 2


@pytest.mark.parametrize("store_url", ["memory"], indirect=True)
def test_a_starting_worker_logs_the_overridden_limits_in_one_line(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    call = app.task(name="call", rate="10/m", concurrency=2)(lambda: None)
    app.task(name="build", concurrency=1)(lambda: None)
    app.set_limit("rate of call", "50/m")
    app.set_limit("concurrency of build", 3)
    with caplog.at_level("INFO", "rota"), app.beside():
        call.enqueue().wait(PATIENCE)
    [record] = [each for each in caplog.records if "rota limits clear" in each.message]
    assert record.levelname == "INFO"
    assert record.message.endswith(
        ": 'concurrency of build' is 3 at once (1 at once in the code), 'rate of call' is 50/m (10/m in the code)"
    )
