"""The errors and the proxies of hosted services, imitated on loopback in front of real servers."""

import re
import struct
import threading
from contextlib import contextmanager, nullcontext

import psycopg
import pytest

from rota import Rota, StoreError, StoreUnavailable, current_job
from rota._utils.ids import new_id
from rota.stores.shared.errors import provider_limit
from rota.worker import Worker
from support.fault_proxy import FaultProxy
from support.patience import PATIENCE
from support.redis_cluster import clustered
from support.workers import eventually, working


def postgres_error(severity: str, code: str) -> bytes:
    body = f"S{severity}\0C{code}\0Mno connection is free\0\0".encode()
    return b"E" + struct.pack("!i", len(body) + 4) + body


@contextmanager
def proxied(server):
    store = server.schema() if hasattr(server, "schema") else nullcontext(server.url(prefix=new_id()))
    with store as url, FaultProxy.before(url) as proxy:
        yield proxy


def test_an_error_that_ends_the_connection_is_an_outage(postgres_server):
    with proxied(postgres_server) as proxy, Rota(proxy.url) as app:
        app.send("t")
        for link in proxy.links:
            link.reject(postgres_error("FATAL", "XX000"), cut=True)
        with pytest.raises(StoreUnavailable, match=r"closed the connection .*no connection is free"):
            app.send("t")


@pytest.mark.parametrize(
    "text", ["max requests limit exceeded. Limit: 500000", "DB capacity quota exceeded", "temporarily rate-limited"]
)
def test_a_providers_quota_is_an_outage(redis_server, text):
    with proxied(redis_server) as proxy, Rota(proxy.url) as app:
        app.send("t")
        proxy.links[0].reject(f"-ERR {text}\r\n".encode())
        with pytest.raises(StoreUnavailable, match="a limit of its provider"):
            app.send("t")


def test_a_limit_on_the_size_of_a_request_is_no_outage():
    assert provider_limit("Redis", "max request size exceeded. Limit: 1048576 bytes") is None


def test_an_unknown_error_at_startup_stops_only_a_burst_worker(redis_server, caplog):
    def reject_commands(link):  # the driver sends several at once
        error = b"-ERR upstream is having a moment\r\n"
        link.on_request = lambda data: link.reject(error * len(re.findall(rb"\*\d+\r\n\$", data)))

    with proxied(redis_server) as proxy, Rota(proxy.url) as app:
        job = app.task(name="t")(lambda: None).enqueue()
        proxy.on_connect = reject_commands
        burst, worker = Worker(app, burst=True), Worker(app)
        try:
            burst.start()
            assert burst.wait(PATIENCE)
            assert "having a moment" in burst.trouble
            worker.start()
            eventually(lambda: worker.trouble or re.search(r"next try .*having a moment", caplog.text))
            assert worker.trouble is None
            proxy.restore()
            assert job.wait(PATIENCE).status == "succeeded"
        finally:
            burst.stop()
            worker.stop()


def test_a_finished_step_and_a_result_outlast_unknown_errors(redis_server):
    calls = []
    rejected = threading.Semaphore(0)

    def reject_all():
        for link in proxy.links:
            link.on_request = lambda _: rejected.release()
            link.reject(b"-ERR upstream is having a moment\r\n")

    with proxied(redis_server) as proxy, Rota(proxy.url) as app:

        @app.task(name="order", max_attempts=1, keep_result=True)
        def order() -> int:
            current_job().step("charge", lambda: calls.append(reject_all()))
            return 7

        job = order.enqueue()
        with working(app):
            assert all(rejected.acquire(timeout=PATIENCE) for _ in range(4))
            proxy.restore()
            assert (job.wait(PATIENCE).result(), len(calls)) == (7, 1)


def test_an_enqueue_replaces_a_connection_to_a_former_postgres_primary(postgres_server):
    with postgres_server.schema() as url, Rota(url) as app:
        app.send("t")
        database = app.store._database
        with database._pool.session(database._queries, "generic") as session:
            session.driver().execute("set default_transaction_read_only = on")
        assert app.task(name="u")(lambda: None).enqueue().refresh().status == "queued"


def test_an_enqueue_replaces_a_connection_to_a_former_redis_primary(redis_server):
    with proxied(redis_server) as proxy, Rota(proxy.url) as app:
        app.send("t")
        proxy.links[0].reject(b"-READONLY You can't write against a read only replica.\r\n")
        assert app.send("t").refresh().status == "queued"


def test_a_process_that_only_enqueues_changes_no_setting(postgres_server):
    with proxied(postgres_server) as proxy:
        proxy.expects_fault = False
        with Rota(proxy.url) as app:
            app.migrate()
        eventually(lambda: not proxy.links)
        direct = proxy.url.partition("?")[0]
        with Rota(proxy.url, pooler=True) as app, psycopg.connect(direct, sslmode="disable") as own:
            welcome = app.task(name="welcome")(lambda: None)
            welcome.enqueue()
            welcome.using(connection=own, delay=5, key="k", metadata={"a": "b"}).enqueue()
            app.send("welcome")
            assert [re.findall(rb"(?i)set_config|\bset local", link.sent) for link in proxy.links] == [[], []]


@pytest.mark.slow
def test_a_node_that_announces_its_address_may_show_the_certificate_of_the_urls_host():
    with clustered(listen="tls", certified=("localhost",), tls_cluster="yes") as cluster:
        seed = cluster.other_primary("rota")
        with Rota(cluster.url(seed, host="localhost")) as app:
            assert app.send("t").refresh().status == "queued"
        with Rota(cluster.url(seed)) as app, pytest.raises(StoreError, match="ssl_check_hostname=false"):
            app.send("t")
