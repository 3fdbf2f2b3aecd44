"""A task's declared key, debounce and delay are the defaults for `using`."""

from datetime import timedelta

import pytest

from rota import ArgumentsError, Blueprint, ConfigError, Cron, Rota
from rota.testing import Clock, drain_through


def declare(app, **options):
    ran = []
    options = {"key": lambda doc_id: f"doc:{doc_id}" if doc_id else None, "delay": "30s", "replace": True} | options

    @app.task(name="reindex", **options)
    def reindex(doc_id: int, text: str = "") -> None:
        ran.append((doc_id, text))

    return reindex, ran


@pytest.mark.all_stores
def test_each_call_gets_its_own_key_and_is_debounced(store_url):
    with Rota(store_url, clock=Clock()) as app:
        reindex, ran = declare(app, max_delay="5m")
        first = reindex.enqueue(1, "a")
        many = reindex.enqueue_many([(0, "x"), (0, "y"), (1, "b"), (2, "c"), (2, "d")])
        assert [job.existed for job in many] == [False, False, True, False, True]
        assert app.send("reindex", doc_id=1, text="e").id == first.id
        assert drain_through(app, 29) == []
        drain_through(app, 1)
        assert sorted(ran) == [(0, "x"), (0, "y"), (1, "e"), (2, "d")]


def test_using_overrides_the_declared_defaults_and_checks_the_combination():
    with Rota("memory://") as app:
        reindex, _ = declare(app)
        row = reindex.using(key="all", delay=0, replace=False).enqueue(1).refresh().row
        assert (row.key, row.state, row.key_waiting) == ("all", "queued", False)
        with pytest.raises(ConfigError, match="cannot wait for other jobs"):
            reindex.using(sequence="s")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"key": None}, "pass a key with it"),
        ({"key": None, "replace": None, "key_until": "1h"}, "pass a key with it"),
        ({"key": lambda id: id}, "asks for 'id'"),
        ({"key": "doc:{doc_id}"}, "is no template"),
        ({"max_delay": 1}, "shorter than delay"),
    ],
)
def test_an_invalid_default_is_refused_at_the_declaration(options, message):
    with Rota("memory://") as app, pytest.raises(ConfigError, match=message):
        declare(app, **options)


def test_an_invalid_key_is_refused_at_the_call():
    with Rota("memory://") as app, pytest.raises(ArgumentsError, match="`key` of task reindex returned an invalid key=''"):
        declare(app, key=lambda text: text)[0].enqueue(1)


def test_a_computed_key_can_last():
    with Rota("memory://", defaults={"priority": 1}) as app:
        reindex, ran = declare(blueprint := Blueprint(), replace=None, delay=None, key_until="forever")
        app.include(blueprint)
        for _ in range(2):
            reindex.using(queue="other").enqueue(1)
            app.drain()
        assert ran == [(1, "")]


@pytest.mark.all_stores
def test_a_sender_without_the_code_must_pass_the_key(store_url):
    with Rota(store_url) as app:
        reindex, _ = declare(app)
        app.declare()
        first = reindex.enqueue(1)
        del app.tasks["reindex"]
        with pytest.raises(ConfigError, match="computes its unique key"):
            app.send("reindex", 1)
        job = app.named("reindex").using(key="doc:1").enqueue(1, "new")
        assert (job.id, job.refresh().status, "new" in job.row.args) == (first.id, "scheduled", True)


def test_a_scheduled_run_has_the_key_but_not_the_delay():
    with Rota("memory://", clock=Clock()) as app:
        reindex, ran = declare(app, max_delay="1h")
        keys = []
        app.on_enqueue(lambda call: keys.append(call.key))
        reindex.schedule("0 * * * *", 1)
        reindex.save_schedule(Cron("0 * * * *", name="second"), 2)
        app.named("reindex").save_schedule(Cron("0 * * * *", name="third"), 3)
        drain_through(app, app.clock.now.replace(minute=0, second=0, microsecond=0) + timedelta(hours=1) - app.clock.now)
        assert (len(ran), sorted(keys)) == (3, ["doc:1", "doc:2", "doc:3"])


def test_the_key_of_a_batch_takes_an_item():
    with Rota("memory://") as app:
        index = app.batch(size=5, wait=1, name="index", key=lambda item: item % 2)(lambda items: None)
        assert [index.enqueue(number).existed for number in (1, 2, 3)] == [False, False, True]
