"""Errors from Redis are reported with their remedies."""

from __future__ import annotations

import gc
import socket
import tracemalloc
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest
import redis

from rota import Rota
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.errors import NotSupported, StoreError, StoreUnavailable
from rota.model import Again, ClaimRequest, Completion, Failure, NewJob, Report, Succeeded, WorkerRow
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.redis.errors import translate
from support.redis_servers import RedisServer, Sentinel, free_port, serving
from support.redis_versions import FETCHING, NEWEST
from support.workers import eventually

USERS = {
    "reader": "on >secret ~* &* +@read +@connection +evalsha +script +time",
    "elsewhere": "on >secret ~other* &* +@all",
}


@pytest.fixture(scope="module")
def server() -> Iterator[RedisServer]:
    with serving(listen="tcp", password="secret", users=USERS) as server:
        yield server


def refused(url: str, kind: type[StoreError], message: str, **options: object) -> None:
    with closing(open_store(url, **options)) as store, pytest.raises(kind, match=message) as error:
        store.open()
    assert "secret" not in str(error.value)
    assert "\n" not in str(error.value)


@pytest.mark.parametrize(
    ("user", "password", "message"),
    [
        ("", "wrong", "rejected the credentials .*: check the user and password in the URL"),
        ("nobody", "secret", "rejected the credentials .*: check the user and password in the URL"),
        ("elsewhere", "secret", "lacks permissions .*: let it run all commands of"),
    ],
)
def test_a_user_without_permissions_gets_the_remedy(server: RedisServer, user: str, password: str, message: str) -> None:
    refused(server.url(user=user, password=password), StoreError, message)


def test_a_missing_password_is_reported_as_rejected_credentials(server: RedisServer) -> None:
    refused(f"redis://127.0.0.1:{server.port}", StoreUnavailable, "rejected the credentials")


def test_a_renamed_command_is_reported_without_its_arguments() -> None:
    with serving(rename_command='EVALSHA ""') as server:
        refused(server.url(), StoreError, r"has no such command \(unknown command 'EVALSHA'\): .*renamed or disabled")


@pytest.mark.timeout(FETCHING)
@pytest.mark.parametrize("version", ["redis-6.2", "redis-7.0", NEWEST])
def test_a_command_that_is_refused_in_scripts_is_named(version: str) -> None:
    users = {"clockless": "on >secret ~* &* +@all -time", "few": "on >secret ~{rota} ~{rota}:nothing &* +@all"}
    with serving(version, users=users, rename_command='HMGET ""') as server:
        refused(server.url(), StoreError, "refuses the command HMGET in scripts .*rename-command")
        refused(
            server.url(user="clockless", password="secret"), StoreError, "refuses the command TIME in scripts .*ACL SETUSER"
        )
    with serving(version, users=users) as server:
        refused(server.url(user="few", password="secret"), StoreError, "lacks permissions .* on the keys and channels")


def test_a_script_error_is_not_blamed_on_the_data_without_evidence(server: RedisServer) -> None:
    """Hosted services add commands to those that scripts may not call, and have errors of their own."""
    expected = {"redis.call('SAVE')": "refuses a command in scripts", "error('internal error')": "a script failed"}
    with server.client() as client:
        for text, message in expected.items():
            with pytest.raises(redis.ResponseError) as raised:
                client.eval(text, 0)
            assert message in str(translate(raised.value, "here"))


def test_a_missing_database_is_reported(server: RedisServer) -> None:
    refused(server.url(database=99), StoreError, "has no such database .*: correct its number in the URL")


def test_a_closed_port_is_an_outage() -> None:
    refused(f"redis://127.0.0.1:{free_port()}", StoreUnavailable, "cannot be reached .*check that it is running")
    refused("unix:///nowhere/redis.sock", StoreUnavailable, "cannot be reached .*check that it is running")


def test_an_unknown_host_is_reported() -> None:
    refused("redis://no-such-host.invalid", StoreUnavailable, "cannot be resolved .*: correct it in the URL")


@pytest.mark.parametrize("reply", [b"HTTP/1.1 400 Bad Request\r\n\r\n", b"\x15\x03\x01\x00\x02\x02\x50"])
def test_a_server_that_does_not_use_the_redis_protocol_is_reported(reply: bytes) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def speak() -> None:
            with listener.accept()[0] as connection:
                connection.recv(1_000)
                connection.sendall(reply)
                connection.recv(1_000)  # until the other side has read it and left

        with ThreadPoolExecutor(1) as pool:
            spoken = pool.submit(speak)
            refused(f"redis://127.0.0.1:{listener.getsockname()[1]}", StoreError, "does not use the Redis protocol .*rediss://")
            spoken.result(30)


def test_a_server_without_tls_is_reported_to_a_tls_client(server: RedisServer) -> None:
    url = server.url().replace("redis://", "rediss://")
    refused(url, StoreUnavailable, "that it uses TLS if the URL does", connect_timeout=0.5)


@pytest.mark.slow
def test_an_untrusted_certificate_is_refused() -> None:
    with serving(listen="tls") as server:
        refused(f"rediss://127.0.0.1:{server.port}", StoreUnavailable, "TLS connection .* failed .*ssl_ca_certs")
        with closing(open_store(server.url())) as store:
            store.open()
        refused(f"redis://127.0.0.1:{server.port}", StoreUnavailable, "cannot be reached .*rediss:// if the port uses TLS")
        missing = server.url().replace("authority.pem", "other.pem")
        refused(missing, StoreError, "a TLS file .* does not exist .*: correct ssl_ca_certs")
        server.authority.write_text("no certificate")
        refused(server.url(), StoreError, "TLS connection .* failed .*ssl_ca_certs")


def test_a_hung_server_is_an_outage() -> None:
    with serving() as server, closing(open_store(server.url(), reply_timeout=0.2)) as store:
        eventually(lambda: store.queues() == [])  # a busy machine can exceed the timeout too
        server.pause()
        try:
            with pytest.raises(StoreUnavailable, match=r"does not respond .*: check that it is running"):
                store.queues()
        finally:
            server.resume()
        eventually(lambda: store.queues() == [])


def test_a_full_server_refuses_new_jobs_and_lets_workers_finish_theirs() -> None:
    with serving() as server, closing(open_store(server.url())) as store:
        store.open()
        me, dead, gone = worker(store), worker(store), worker(store)
        store.insert([job() for _ in range(8)])
        ask = ClaimRequest(me, ("default",), 2)
        mine = store.claim(ask)
        store.claim(ClaimRequest(dead, ("default",), 2))
        store.claim(ClaimRequest(gone, ("default",), 2))
        server.set(maxmemory="1mb", maxmemory_policy="noeviction")
        with pytest.raises(StoreUnavailable, match=r"out of memory .*: raise its maxmemory, or delete old jobs"):
            store.insert([job()])
        with pytest.raises(StoreUnavailable, match="out of memory"):
            store.insert([job() for _ in range(5_000)])
        assert store.heartbeat(me, [Report(each.id, each.claim, "1") for each in mine]).alive
        completions = [Completion(mine[0].id, 1, Succeeded()), Completion(mine[1].id, 1, Again(Failure("E", "it broke"), 1))]
        turn = store.finish(me, completions, ask)
        assert (len(turn.counted), len(turn.claimed)) == (2, 2)
        store.leave(gone)
        store.expire(dead)
        assert len(store.rescue(10).lost) == 2
        store.promote(10)
        store.set_idle(me, True)
        server.set(maxmemory=0)
        assert len(store.insert([job()])) == 1


@pytest.mark.slow
def test_a_bulk_insert_is_atomic_if_memory_runs_out_meanwhile(server: RedisServer) -> None:
    with closing(open_store(server.url(prefix="many"))) as store:
        store.open()
        for free_bytes in (300_000, 1_500_000, 3_000_000):
            server.set(maxmemory=server.info("memory")["used_memory"] + free_bytes, maxmemory_policy="noeviction")
            try:
                with suppress(StoreUnavailable):
                    store.insert([job(f"{free_bytes}") for _ in range(5_000)])
            finally:
                server.set(maxmemory=0)
            assert len(store.claim(ClaimRequest(worker(store), (f"{free_bytes}",), 10_000))) in (0, 5_000)


def test_a_replica_takes_no_writes(server: RedisServer) -> None:
    with serving(primary=server) as replica, closing(open_store(server.url())) as store:
        store.open()
        with replica.client() as redis_client:
            eventually(lambda: redis_client.exists("{rota}:version"))
        with closing(open_store(replica.url(password="secret"))) as other:
            with pytest.raises(StoreUnavailable, match=r"is a read-only replica .*: point the URL at the primary"):
                other.insert([job()])
            assert any("is a read-only replica" in warning for warning in other.health().warnings)


def test_sentinels_that_do_not_know_the_service_are_distinguished_from_a_server_that_is_unavailable() -> None:
    with serving(listen="tcp") as server:
        sentinel = Sentinel(server, patience=60_000)
        try:
            sentinel.start()
            host, port = sentinel.address
            refused(f"redis+sentinel://{host}:{port}/other", StoreUnavailable, "reports a primary")
            with closing(open_store(f"redis+sentinel://{host}:{port}/rota")) as store:
                assert store.insert([job()])
                assert store.queues() == ["default"]
        finally:
            sentinel.close()
    refused(f"redis+sentinel://{host}:{port}/rota", StoreUnavailable, "none of the Sentinels at")


def test_a_sentinels_error_is_reported_without_the_drivers_settings(server: RedisServer) -> None:
    message = rf"\(No master found for 'shop' : 127\.0\.0\.1:{server.port} - [^<]*\): .*sentinel_password in the URL"
    refused(f"redis+sentinel://127.0.0.1:{server.port}/shop", StoreUnavailable, message)


@pytest.mark.parametrize(
    ("error", "kind", "message"),
    [
        (redis.ResponseError("MISCONF Errors writing to the AOF file: No space left"), StoreUnavailable, "free disk"),
        (
            redis.exceptions.BusyLoadingError("Redis is loading the dataset"),
            StoreUnavailable,
            "still loading its data",
        ),
        (redis.exceptions.MasterDownError("Link with MASTER is down"), StoreUnavailable, "lost its primary"),
        (redis.ResponseError("NOREPLICAS Not enough good replicas to write."), StoreUnavailable, "min-replicas-to-write"),
        (redis.exceptions.MovedError("866 10.0.0.2:6379"), StoreUnavailable, "redirects to 10.0.0.2:6379 (866"),
        (redis.exceptions.AskError("866 10.0.0.2:6379"), StoreUnavailable, "redirects to 10.0.0.2:6379 (866"),
        (redis.exceptions.ClusterCrossSlotError("Keys in request"), StoreError, "must honour hash tags"),
        (redis.exceptions.ClusterDownError("The cluster is down"), StoreUnavailable, "cannot serve the jobs now"),
        (
            redis.exceptions.TryAgainError("Multiple keys while rehashing"),
            StoreUnavailable,
            "cannot serve the jobs now",
        ),
        (redis.ResponseError("BUSY Redis is busy running a script."), StoreUnavailable, "SCRIPT KILL"),
        (redis.ConnectionError("max number of clients reached"), StoreUnavailable, "raise maxclients"),
        (redis.ResponseError("WRONGTYPE Operation against a key"), StoreError, "another program writes keys under this prefix"),
        (redis.exceptions.NoScriptError("No matching script."), StoreUnavailable, "nothing changed, try again"),
        (redis.TimeoutError("Timeout reading from socket"), StoreUnavailable, "does not respond"),
        (redis.ResponseError("ERR something else"), StoreError, "refused a command: "),
    ],
    ids=lambda each: type(each).__name__ if isinstance(each, Exception) else None,
)
def test_an_error_has_the_servers_message(error: Exception, kind: type[StoreError], message: str) -> None:
    found = translate(error, "here")
    assert type(found) is kind
    assert message in str(found)
    assert "here" in str(found)


def test_enqueueing_on_the_callers_connection_is_refused_with_an_alternative(server: RedisServer) -> None:
    with closing(open_store(server.url())) as store, pytest.raises(NotSupported, match=r"enqueue after the commit"):
        store.dialect()


@pytest.mark.parametrize("cut", [RedisServer.kill_clients, RedisServer.restart], ids=["cut off", "restarted"])
def test_a_store_reconnects_after_losing_its_connections(cut: Callable[[RedisServer], object]) -> None:
    with serving() as server, Rota(server.url()) as app:
        first = app.send("task", 1)
        cut(server)
        second = app.send("task", 2)
        assert {row.id for row in app.store.get([first.id, second.id])} == {first.id, second.id}


@pytest.mark.slow
def test_lost_connections_free_their_buffers_without_a_garbage_collection() -> None:
    with serving() as server, Rota(server.url()) as app:
        app.send("task")
        gc.disable()
        tracemalloc.start()
        try:
            for _ in range(20):
                server.kill_clients()
                app.send("task")
            held = tracemalloc.take_snapshot().filter_traces([tracemalloc.Filter(True, "*/redis/_parsers/*")])
        finally:
            tracemalloc.stop()
            gc.enable()
    assert sum(trace.size for trace in held.traces) < 10 * 65_536


def job(queue: str = "default") -> NewJob:
    return NewJob(new_id(), "task", queue, "[[],{}]")


def worker(store: Store) -> str:
    row = WorkerRow(
        new_id(), name="w", host="here", pid=1, queues=None, tasks=["task"], concurrency=8, lease=60 * SECOND, version="1"
    )
    store.join(row)
    return row.id


def test_full_and_read_only_servers_are_critical_and_stop_workers_works_on_a_full_one() -> None:
    def critical() -> list[str]:
        return [each.name for each in app.check() if each.severity == "critical"]

    with serving() as server, Rota(server.url()) as app:
        assert critical() == []
        server.set(maxmemory=1, maxmemory_policy="noeviction")
        assert app.stop_workers("*") == []
        assert critical() == ["memory-full"]
        server.set(maxmemory=0, min_replicas_to_write=1)
        assert critical() == ["read-only"]
        with pytest.raises(StoreUnavailable, match="send its process SIGTERM"):
            app.stop_workers("*")
