"""A worker does not repeat one warning for ever, and exits if only a restart can help."""

from __future__ import annotations

import threading
import time

import pytest

from rota import Rota, StoreUnavailable
from rota.model import State, TransferLock
from rota.worker import Worker, backoff
from support.postgres_servers import PostgresServer
from support.redis_servers import RedisServer
from support.workers import eventually, working


def test_a_long_outage_is_logged_ever_more_rarely(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    class Clock:
        now = 0.0

        def monotonic(self) -> float:
            return self.now

    clock = Clock()
    interrupt = threading.Event()
    monkeypatch.setattr(backoff, "monotonic", clock.monotonic)
    interrupt.set()
    delays = backoff.Backoff(interrupt)
    for _ in range(720):
        delays.log_and_wait("away", StoreUnavailable("refused"))
        clock.now += 5
    assert len(caplog.messages) == 16
    assert caplog.messages[-1].endswith("refused (failing for 2880 s)")
    delays.log_and_wait("away", StoreUnavailable("read-only"))
    assert "read-only" in caplog.messages[-1]


def test_a_worker_exits_after_its_redis_password_has_changed(
    redis_server: RedisServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(backoff, "LOGIN_TIMEOUT", 0.2)
    with redis_server.client() as admin:
        admin.execute_command("ACL", "SETUSER", "rotated", "on", ">old", "~*", "&*", "+@all")  # type: ignore[no-untyped-call]
        with Rota(redis_server.url(user="rotated", password="old", prefix="rotated")) as app:
            worker = Worker(app, lease=3)
            worker.start()
            eventually(lambda: worker.health().problem is None)
            admin.acl_deluser("rotated")
            assert worker.wait(60)
    assert "only a restart reads new ones" in str(worker.trouble)


def test_a_worker_that_waits_for_a_transfer_lock_starts_when_it_is_released(
    shared_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    lock = TransferLock("move", "here", "there", 0, leaving=True)
    with Rota(shared_url) as app:
        job = app.task(lambda: None, name="t").enqueue()
        app.store.acquire_transfer_lock(lock)
        worker = Worker(app)
        worker.start()
        try:
            eventually(lambda: lock.words in caplog.text)
            app.store.release_transfer_lock(lock)
            assert job.wait(60).status is State.SUCCEEDED
        finally:
            worker.stop()


def test_a_worker_exits_if_postgres_rejects_its_user(postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backoff, "LOGIN_TIMEOUT", 0.2)
    with postgres_server.tables() as url, Rota(f"{url}&user=nobody_here") as app:
        worker = Worker(app)
        worker.start()
        assert worker.wait(60)
    assert "only a restart reads new ones" in str(worker.trouble)


def test_a_stalled_worker_does_not_report_a_store_outage(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "rota")
    with Rota("memory://") as app:

        @app.task
        def quick() -> None: ...

        with working(app, lease=3600) as worker:
            quick.enqueue().wait(30)
            worker._registration.renewed_at -= 7200
            job = quick.enqueue()
            eventually(lambda: "claims are suspended" in caplog.text)
            worker._registration.renewed_at = time.monotonic()
            assert job.wait(30).status is State.SUCCEEDED
            eventually(lambda: "claims have resumed" in caplog.messages)
    assert "the store is" not in caplog.text
