"""The first use of a feature shuts out the workers that would ignore it."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from rota._utils.wakeup import Wakeup
from rota.errors import SchemaMismatch
from rota.model import ClaimRequest, Start, State
from rota.stores.base import gates
from rota.testing.contract.channel_helpers import open_channel
from rota.testing.contract.helpers import MINUTE, NOW, join, queued, running, state

pytestmark = pytest.mark.parametrize("store_url", ["redis"], indirect=True)


def _start(store, at_most_once):
    job = running(store, worker := join(store))
    store.record_starts(worker, [Start(job.id, job.claim, at_most_once)])


def _pin(store):
    job = running(store, worker := join(store))
    store.pin_version(worker, job.id, job.claim, 2)


USES: dict[str, tuple[Callable[[Any], object], int]] = {
    "expires": (lambda store: queued(store, expires=MINUTE), gates.EXPIRY.layout),
    "expires_at": (lambda store: queued(store, expires_at=NOW + MINUTE), gates.EXPIRY.layout),
    "fair": (lambda store: queued(store, fair="tenant"), gates.FAIR_SHARE.layout),
    "at most once": (lambda store: _start(store, True), gates.AT_MOST_ONCE.layout),
    "version": (_pin, gates.TASK_VERSIONS.layout),
    "no new feature": (lambda store: (_start(store, False), queued(store, key="k")), 1),
}


@pytest.fixture
def client(redis_server):
    with redis_server.client() as client:
        yield client


@pytest.fixture
def base(store_url):
    [prefix] = parse_qs(urlsplit(store_url).query)["prefix"]
    return f"{{{prefix}}}"


@pytest.mark.parametrize("use", USES)
def test_a_feature_raises_the_required_version(store, client, base, use):
    operation, layout = USES[use]
    operation(store)
    assert int(client.hget(f"{base}:version", "needs") or 1) == layout


def test_the_required_version_never_falls_and_keeps_older_workers_from_joining(store):
    store.require(gates.Gate(schema=999, layout=999))
    store.require(gates.EXPIRY)
    with pytest.raises(SchemaMismatch):
        join(store)


def test_a_worker_that_is_shut_out_is_handed_no_job_although_it_has_a_lease(store, client, base):
    running(store, worker := join(store))
    store.require(gates.Gate(schema=999, layout=999))
    client.sadd(f"{base}:sleepers", "a newer worker")
    with open_channel(store) as channel, closing(Wakeup()) as wakeup:
        channel.wait(0.01, wakeup, ClaimRequest(worker, ("default",), 1))
        assert state(store, queued(store)) is State.QUEUED


@pytest.mark.parametrize("meets", [lambda store, _: join(store), lambda store, own: store.beat(own, [])])
def test_a_worker_shuts_out_those_before_the_last_release(store, client, base, meets):
    own, older = join(store), join(store)
    client.hset(f"{base}:worker_versions", older, gates.LAST_RELEASE.layout - 1)
    meets(store, own)
    assert int(client.hget(f"{base}:version", "needs")) == gates.LAST_RELEASE.layout
    assert {each.id for each in store.workers()} & {own, older} == {own}
