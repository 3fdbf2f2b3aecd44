"""`--store`: one check and one set of metrics for several stores."""

from __future__ import annotations

from itertools import count
from threading import Thread

import pytest

from cli.conftest import Call, run
from rota import Rota
from rota.cli.commands import check
from support.fault_proxy import FaultProxy
from support.patience import PATIENCE
from support.redis_cluster import clustered
from support.stores import only_full, ready_url


@pytest.fixture
def two(call, url, tmp_path):
    """The options for a healthy store and one with a job that no worker serves."""
    with Rota(f"sqlite:///{tmp_path}/a=b.db") as events:
        events.send("count")
        events.pause("mail")
    return "--store", f"orders={url}", "--store", f"events={events.url}"


def test_check_reports_each_store_under_its_name(call, two):
    assert call("check", *two[:2]) == "orders: all is well\n"
    lines = call("check", *two, status=1).splitlines()
    assert [line.split(": ")[:2] for line in lines] == [
        ["orders", "all is well"],
        ["events", "unserved-queue"],
        ["events", "paused"],
    ]
    found = call.json("check", *two, status=1)
    assert [each["store"] for each in found["problems"] + found["paused"]] == ["events", "events"]
    assert [found["ok"], *(store["ok"] for store in found["stores"])] == [False, True, False]


def test_an_unavailable_store_fails_the_check_and_the_metrics(call, url, tmp_path):
    stores = "--store", f"orders={url}", "--store", f"typo=sqlite:///{tmp_path}/typo.db"
    assert "orders: all is well\ntypo: unavailable: the store does not exist" in call("check", *stores, status=1)
    assert [store["available"] for store in call.json("check", *stores, status=1)["stores"]] == [True, False]
    assert 'rota_up{store="orders"} 1.0\nrota_up{store="typo"} 0.0' in call("metrics", *stores, status=1)
    assert 'rota_up{store="orders"} 1.0' in call("metrics", *stores[:2])
    assert "store=" not in call("metrics")


def test_a_command_for_one_store_names_those_for_several(call):
    assert "Only check, dashboard and metrics cover several stores" in call.result("stats", "--store", "a=memory://").stderr


def test_a_job_of_another_store_is_reported_as_never_in_this_store(call, two):
    with Rota(two[-1].removeprefix("events=")) as events:
        job = events.send("count")
    assert "it was never in this store" in call.result("jobs", "show", job.id).stderr


@pytest.mark.parametrize(
    "args",
    [
        ["--store", "redis://:secret@localhost?prefix=a"],
        ["--store", "password=secret"],
        ["--store", "a=host=db password=secret"],
        ["--store", "a="],
        ["--store", "a=memory://", "--store", "a=memory://"],
        ["--store", "a=memory://", "--url", "memory://"],
    ],
)
def test_a_store_needs_one_name_and_is_never_quoted(args):
    result = Call().result("check", *args)
    assert (result.exit_code, "--store" in result.stderr, "secret" in result.output) == (2, True, False)


@pytest.mark.slow
def test_a_store_can_be_an_app(tmp_path):
    (tmp_path / "shop.py").write_text("from rota import Rota\norders = Rota('memory://')")
    assert run("check", "--store", "orders=shop:orders", cwd=tmp_path).stdout == "orders: all is well\n"
    assert run("check", "--store", "a=shop:other", cwd=tmp_path).stderr.startswith("rota: --store a: shop:other: shop has no")


@pytest.mark.slow
@pytest.mark.parametrize("kind", [only_full("postgres"), "redis"])
def test_a_hung_store_fails_the_check(kind, request, tmp_path, monkeypatch):
    def join(read, timeout):
        Thread.join(read, PATIENCE if read.name == "rota-store-near" else timeout)

    monkeypatch.setattr("rota.admin.several_stores._Read.join", join)  # only the hung store's timer is short
    monkeypatch.setattr(check, "STORE_TIMEOUT", 0.5)
    with ready_url(kind, request, tmp_path) as url, FaultProxy.before(url) as proxy:
        proxy.silence()
        printed = Call()("check", "--store", f"far={proxy.url}", "--store", "near=memory://", status=1)
    assert printed == "far: unavailable: the store gave no reply within 0.5 s\nnear: all is well\n"


@pytest.mark.slow
def test_check_names_the_primaries_and_suggests_a_prefix_on_the_unused_one():
    with clustered() as cluster:
        shared = cluster.shard("rota-0")[0]
        apart = next(prefix for number in count() if cluster.shard(prefix := f"other-{number}")[0] is not shared)
        args = ["check", "--ignore", "no-append-only", "--ignore", "no-persistence"]
        for prefix in ("rota-0", "rota-1", apart):
            with Rota(cluster.url(prefix=prefix)) as app:
                app.migrate()
            args += ["--store", f"{prefix}={app.url}"]
        [group] = Call().json(*args)["shared_primaries"]
        printed = Call()(*args)
        [free] = group["free_prefixes"]
        assert cluster.shard(free)[0] not in (shared, cluster.shard(apart)[0])
    assert f"rota-1: primary: 127.0.0.1:{shared.port}\n" in printed
    assert f"rota-0 and rota-1 share the primary 127.0.0.1:{shared.port}; " in printed
    assert printed.endswith(f": {free}\n")
