"""A custom store that was written against a release keeps its features, and is refused only those that it lacks."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, closing
from importlib import import_module
from inspect import signature
from pathlib import Path
from typing import Any, cast

import pytest

from dashboard.shop import PAGES, client_of, text
from rota import Rota, current_job
from rota.admin import Search, count_jobs, failure_groups, limit_jobs, search_jobs
from rota.admin.jobs import find_all, where
from rota.errors import NotSupported
from rota.stores import Store, open_store
from rota.stores.base import ExtendedStore, Feature, supports
from rota.stores.fallback import extended
from rota.stores.lazy import LazyStore
from rota.stores.partitions import holding_partitions
from support.workers import eventually, working

REQUIRED = frozenset(name for name in dir(Store) if not name.startswith("_")) | {"url"}
SOME_ROLES = (Feature.WORKFLOWS, Feature.HISTORY, Feature.EXPIRY, Feature.FAST_COUNTS)

MakeApp = Callable[..., Rota]
EACH_STORE = pytest.mark.parametrize("roles", [(), SOME_ROLES], ids=["required", "some-roles"])


class CustomStore:
    """A real store that has only these attributes."""

    def __init__(self, store: Store, names: Collection[str]) -> None:
        vars(self).update({name: getattr(store, name) for name in names})
        self.twin = lambda: CustomStore(store.twin(), names)


@pytest.fixture
def make_app(tmp_path: Path) -> Iterator[MakeApp]:
    """Return a function that makes an app whose store has the methods of `Store` and of the given features."""
    with ExitStack() as stack:

        def make(*roles: Feature) -> Rota:
            app = stack.enter_context(Rota(f"sqlite:///{tmp_path}/jobs.db"))
            names = REQUIRED.union(*(role.value for role in roles))
            app._lazy_store = LazyStore(app.url, {}, lambda: cast("Store", CustomStore(open_store(app.url), names)))
            return app

        yield make


def divide(a: int, b: int) -> float:
    return a / b


def test_the_required_methods_do_not_grow() -> None:
    assert len(REQUIRED - {"url"}) == 58


@EACH_STORE
def test_a_worker_runs_jobs_and_check_finds_no_problem(make_app: MakeApp, roles: tuple[Feature, ...]) -> None:
    app = make_app(*roles)
    task = app.task(name="divide", max_attempts=1, keep_result=True, concurrency=2, rate="1000/s")(divide)
    good, bad = task.enqueue(6, 3), asyncio.run(task.using(key="k").aenqueue(1, 0))
    assert app.explain(bad.id).ahead == 1
    assert [problem.jobs for problem in app.check()] == [2]
    with working(app):
        eventually(lambda: app.stats().states["failed"] == 1)
        assert good.wait(30).result() == 2
        assert app.check() == []


@EACH_STORE
@pytest.mark.slow
@pytest.mark.full(unless="required")
def test_search_and_the_dashboard_show_the_jobs(make_app: MakeApp, roles: tuple[Feature, ...]) -> None:
    app = make_app(*roles)
    task = app.task(name="divide", max_attempts=1)(divide)
    good, bad = task.enqueue(6, 3), task.enqueue(1, 0)
    app.drain()
    later = task.using(delay=60).enqueue(8, 4)
    assert [job.id for job in search_jobs(app.store, Search(error_type="ZeroDivisionError")).jobs] == [bad.id]
    assert [count_jobs(app.store, Search(states)).jobs for states in ((), ["failed"], ["scheduled"])] == [3, 1, 1]
    assert [(group.error_type, group.jobs) for group in failure_groups(app.store).groups] == [("ZeroDivisionError", 1)]
    client = client_of(app)
    for path in (*PAGES, *(f"/jobs/{job.id}" for job in (good, bad, later))):
        assert client.get(path).status_code == 200, path
    assert "ZeroDivisionError" in text(client.get(f"/jobs/{bad.id}"))


def test_a_store_without_roles_is_refused_each_feature_by_name(make_app: MakeApp) -> None:
    app = make_app()
    task = app.task(name="divide")(divide)
    job = task.enqueue(6, 3)
    refused: dict[str, Callable[[], object]] = {
        "`expires`": lambda: task.using(expires=5).enqueue(1, 1),
        "`replace`": lambda: asyncio.run(task.using(key="k", replace=True).aenqueue(1, 1)),
        "`after`": lambda: task.using(after=job).enqueue(1, 1),
        "`sequence`": lambda: task.using(sequence="s").enqueue_many(iter([(1, 1)])),
        "`fresh`": lambda: job.retry(fresh=True),
        "history": app.history_totals,
        "jobs of a limit": lambda: limit_jobs(app.store, "partner"),
    }
    for name, call in refused.items():
        with pytest.raises(NotSupported, match=name):
            call()
    assert [row.id for row in app.jobs()] == [job.id]
    app.task(name="once", at_most_once=True)(divide)
    with pytest.raises(NotSupported, match="at_most_once"):
        app.drain()


def test_a_store_with_some_roles_keeps_those_features(make_app: MakeApp) -> None:
    app = make_app(*SOME_ROLES)
    task = app.task(name="divide")(divide)
    calls = []

    @app.task(name="flow", retry=0, keep_result=True)
    def flow() -> int:
        job = current_job()
        job.step(f"step {job.attempt}", calls.append, job.attempt)
        if job.attempt == 1:
            raise ValueError("once")
        return job.attempt

    parent = task.using(expires=60).enqueue(6, 3)
    follower = flow.using(after=parent, sequence="s").enqueue()
    assert parent.id in str(follower.explain())
    with working(app):
        assert follower.wait(30).result() == 2
    assert calls == [1, 2]
    assert app.history_totals()
    assert parent.id in client_of(app).get(f"/jobs/{follower.id}").text
    with pytest.raises(NotSupported, match="`replace`"):
        task.using(key="k", replace=True).enqueue(1, 1)


def test_a_method_with_the_name_of_one_part_of_a_role_is_not_called(make_app: MakeApp) -> None:
    app = make_app()
    store: Any = app.store
    store.scan = store.failures = store.steps = store.waiting = lambda *_: pytest.fail("it has another meaning")
    job = app.send("divide")
    assert [row.id for row in search_jobs(store, Search()).jobs] == [job.id]
    assert failure_groups(store).groups == []
    assert client_of(app).get(f"/jobs/{job.id}").status_code == 200


def test_a_built_in_store_supports_every_feature(store_url: str) -> None:
    with closing(open_store(store_url)) as store:
        assert [feature for feature in Feature if not supports(store, feature)] == []


def test_a_built_in_store_has_the_whole_extension_and_is_not_wrapped(store_url: str) -> None:
    with closing(open_store(store_url)) as store:
        assert extended(store) is store
        for name in set(dir(ExtendedStore)) - set(dir(Store)):
            if hasattr(store, name) or name not in ("try_insert", "prepare_steps", "shield_jobs"):
                declared = signature(getattr(ExtendedStore, name))
                assert signature(getattr(type(store), name)).parameters == declared.parameters, name


def test_a_store_that_inherits_a_released_role_gains_only_that_feature() -> None:
    store = type("Custom", (import_module("rota.stores.base.queries").JobCounter,), {})()
    assert [feature for feature in Feature if supports(store, feature)] == [Feature.FAST_COUNTS]


@EACH_STORE
def test_versions_are_refused_by_name(make_app: MakeApp, roles: tuple[Feature, ...]) -> None:
    app = make_app(*roles)
    app.task(name="new", version=2)(lambda: None)
    with pytest.raises(NotSupported, match="does not support the `version` of tasks"):
        app.drain()
    with pytest.raises(NotSupported, match="does not support the `version` of tasks"), working(app):
        pass


def test_a_lasting_key_is_refused_by_name(make_app: MakeApp) -> None:
    app = make_app()
    with pytest.raises(NotSupported, match="does not support `key_until`"):
        app.named("charge").using(key="k", key_until="forever").enqueue()
    assert (list(app.jobs()), app.lasting_keys()) == ([], [])


def test_a_listing_goes_on_after_a_short_page(make_app: MakeApp) -> None:
    app = make_app()
    jobs = app.named("mail").enqueue_many([()] * 5)
    find = app.store.find
    app.store.find = lambda which, limit, before=None: find(which, min(limit, 2), before)
    assert len(list(find_all(app.store, where(None, None, "mail", None)))) == len(jobs)


def test_a_store_that_can_only_list_all_partitions_explains_a_held_job(make_app: MakeApp) -> None:
    app = make_app(Feature.LIMITS, Feature.LIMIT_STATUS)
    *_, last = app.task(lambda: None, name="call", rate="1/m").enqueue_many([()] * 3)
    app.drain()
    assert (last.explain().room.held, last.explain().ahead) == (2, None)
    assert [row.held for row in holding_partitions(app.store)] == [2]
