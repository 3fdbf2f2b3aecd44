"""SMTP connections are reused, limited in number, and closed when idle."""

from __future__ import annotations

import os
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from mail.conftest import STEP, MakeMailer, SkipTime, letter
from mail.sinks import DROP, HANG, scripted_server
from rota import Rota, State
from rota.mail import DeliveryPutOff
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.slow


def test_one_connection_sends_several_messages(mailer: MakeMailer) -> None:
    with scripted_server() as server:
        mine = mailer(server.url)
        for _ in range(5):
            mine.deliver(letter())
        assert (len(server.letters), server.connections) == (5, 1)
        mine.close()
        eventually(lambda: server.open == 0)
        assert server.commands[-1] == "QUIT"
        mine.deliver(letter())
        assert server.connections == 2


def test_threads_share_at_most_the_configured_number_of_connections(mailer: MakeMailer) -> None:
    with scripted_server(max_connections=2) as server, ThreadPoolExecutor(8) as threads:
        mine = mailer(server.url, connections=2)
        list(threads.map(lambda _: mine.deliver(letter()), range(40)))
        assert len(server.letters) == 40
        assert (server.refused_connections, server.highest <= 2) == (0, True)


def test_an_idle_connection_is_closed(mailer: MakeMailer) -> None:
    with scripted_server() as server:
        mailer(server.url, idle=0.05).deliver(letter())
        eventually(lambda: server.open == 0)
        assert server.commands[-1] == "QUIT"
        mailer(server.url, idle=0, name="other").deliver(letter())
        eventually(lambda: server.open == 0)


def test_a_message_is_sent_although_the_idle_timer_cannot_start(mailer: MakeMailer, monkeypatch: pytest.MonkeyPatch) -> None:
    """This happens at a process limit or at exit. The message has arrived, so reporting a failure would send it twice."""

    refused: list[threading.Timer] = []

    def none_left(timer: threading.Timer) -> None:
        refused.append(timer)
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(threading.Timer, "start", none_left)
    with scripted_server() as server:
        assert mailer(server.url).deliver(letter()).accepted == ("ada@example.org",)
        eventually(lambda: server.open == 0)
    assert refused


def test_a_connection_that_was_dropped_while_idle_costs_no_attempt(mailer: MakeMailer) -> None:
    with scripted_server({"MAIL": [None, DROP, None, "421 enough letters", None]}) as server:
        mine = mailer(server.url)
        for _ in range(3):
            mine.deliver(letter())
        assert (len(server.letters), server.connections) == (3, 3)


def test_an_idle_connection_is_checked_with_noop_before_reuse(
    mailer: MakeMailer, monkeypatch: pytest.MonkeyPatch, skip_time: SkipTime
) -> None:
    monkeypatch.setattr("rota.mail.transports.pool._PING_AFTER", 0.0)
    with scripted_server({"NOOP": [None, HANG]}) as server:
        mine = mailer(server.url, timeout=STEP)
        for _ in range(2):
            mine.deliver(letter())
        skip_time("NOOP", STEP - 0.1)
        mine.deliver(letter())
        assert (len(server.letters), server.connections) == (3, 2)
        eventually(lambda: server.commands.count("NOOP") == 2)


def test_a_message_that_was_sent_is_not_sent_again_on_another_connection(mailer: MakeMailer) -> None:
    with scripted_server({"content": [None, DROP]}) as server:
        mine = mailer(server.url)
        mine.deliver(letter())
        with pytest.raises(DeliveryPutOff, match="may have been delivered") as late:
            mine.deliver(letter())
        assert late.value.ambiguous
        assert server.connections == 1


def test_a_message_without_a_free_connection_is_snoozed(mailer: MakeMailer) -> None:
    with scripted_server(hold=threading.Event()) as server, ThreadPoolExecutor(1) as other:
        mine = mailer(server.url, connections=1)
        first = other.submit(mine.deliver, letter())
        assert server.holding.acquire(timeout=PATIENCE)
        mine._transport._total_timeout = 0.1  # type: ignore[attr-defined]  # from now on
        with pytest.raises(DeliveryPutOff, match="none of 1 connections was free") as late:
            mine.deliver(letter())
        assert late.value.busy
        assert server.hold is not None
        server.hold.set()
        assert first.result().accepted


def test_a_fork_has_connections_of_its_own(mailer: MakeMailer) -> None:
    with scripted_server() as server:
        mine = mailer(server.url)
        mine.deliver(letter())
        child = os.fork()
        if not child:
            try:
                mine.deliver(letter("child@example.org"))
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        mine.deliver(letter("parent@example.org"))
        assert [taken.recipients[0] for taken in server.letters[1:]] == ["child@example.org", "parent@example.org"]
        assert server.connections == 2


def test_all_messages_arrive_although_the_server_refuses_excess_connections(shared_url: str, mailer: MakeMailer) -> None:
    """It takes two connections, and the two workers have eight slots; 421 uses no attempt."""
    with Rota(shared_url) as app, scripted_server(max_connections=2) as server:
        mine = mailer(server.url, app=app, connections=8, idle=0, max_attempts=1)
        mine.task.enqueue_many([(mine.letter(letter(f"{number}@example.org")),) for number in range(60)])
        with working(app, concurrency=4), working(app, concurrency=4):
            eventually(lambda: _retry_now_and_count_sent(app) == 60, within=60)
        assert Counter(taken.recipients[0] for taken in server.letters) == {f"{n}@example.org": 1 for n in range(60)}
        assert len({taken.message_id for taken in server.letters}) == 60
        assert server.highest <= 2


def test_a_concurrency_limit_keeps_all_workers_within_the_servers_connection_limit(tmp_path: Path, mailer: MakeMailer) -> None:
    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app, scripted_server(max_connections=2) as server:
        mine = mailer(server.url, app=app, concurrency=2, idle=0)
        mine.task.enqueue_many([(mine.letter(letter(f"{number}@example.org")),) for number in range(40)])
        with working(app, concurrency=4), working(app, concurrency=4):
            eventually(lambda: app.stats().states[State.SUCCEEDED] == 40, within=60)
        assert len(server.letters) == 40
        assert server.highest <= 2


def test_a_hung_server_delays_other_jobs_only_until_the_timeout(app: Rota, mailer: MakeMailer) -> None:
    @app.task(name="ordinary")
    def ordinary() -> None: ...

    with scripted_server({"greeting": HANG}) as server:
        mine = mailer(server.url, timeout=0.2)
        letters = [mine.deliver_later(letter()) for _ in range(8)]
        last = ordinary.enqueue()
        with working(app, concurrency=4):
            last.wait(timeout=30)
            eventually(lambda: all(job.refresh().attempt == 1 and job.reason for job in letters))
        assert all("did not reply within 0.2 s (the greeting)" in (job.reason or "") for job in letters)


def _retry_now_and_count_sent(app: Rota) -> int:
    """Make the snoozed jobs due now, and return the number of sent messages."""
    for job in app.jobs(status="scheduled"):
        job.edit(delay=0)
    return app.stats().states[State.SUCCEEDED]
