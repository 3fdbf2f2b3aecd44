"""One dashboard for several stores."""

from __future__ import annotations

import re
import threading
from urllib.parse import urljoin

import pytest
from werkzeug.exceptions import NotFound
from werkzeug.middleware.dispatcher import DispatcherMiddleware
from werkzeug.test import Client

from dashboard.shop import PAGES, client_of, text
from rota import ConfigError, Rota
from rota._utils.ids import new_id
from rota.dashboard import Dashboard
from rota.dashboard.views import stores
from rota.testing import Clock
from support.fault_proxy import FaultProxy
from support.stores import only_full, ready_url
from support.workers import eventually

pytestmark = pytest.mark.slow

OWN = {"Sec-Fetch-Site": "same-origin"}


@pytest.fixture
def apps(tmp_path):
    clock = Clock()  # the rate of finished jobs depends on the time since their minute began
    with Rota("memory://") as orders, Rota("memory://", clock=clock) as events, Rota(f"sqlite:///{tmp_path}/typo.db") as lost:
        yield {"orders": orders, "events": events, "lost": lost}


def test_the_overview_has_each_stores_figures_and_none_for_an_unavailable_one(apps, tmp_path):
    apps["orders"].named("<b>ship").enqueue_many([(1,), (2,), (3,)])
    apps["events"].task(name="count")(lambda: None).enqueue()
    apps["events"].drain()
    response = client_of(apps).get("/")
    assert re.search(
        r"orders 1 warning 3 .* events Healthy 0 . 0 0 0 0 [1-9][\d.]* lost Unavailable \D+ lost is", text(response)
    )
    assert "<b>" not in response.text
    assert not (tmp_path / "typo.db").exists()


def test_every_link_of_a_store_stays_below_it_under_a_prefix(apps):
    apps["events"].send("count")
    client = Client(DispatcherMiddleware(NotFound(), {"/ops": Dashboard(apps, authorize=lambda _: "operator")}))
    assert urljoin("/ops/stores/events", client.get("/ops/stores/events").location) == "/ops/stores/events/"
    for path in PAGES:
        url = f"/ops/stores/events{path}"
        response = client.get(url)
        assert response.status_code == 200, path
        head, _, main = response.text.partition("<main")
        assert {urljoin(url, link)[:19] for link in re.findall(r'(?:href|action)="([^"#]+)', main)} == {"/ops/stores/events/"}
        assert {urljoin(url, link)[:12] for link in re.findall(r'src="([^"]+)', head)} == {"/ops/static/"}
    assert [client.get(f"/ops{path}").status_code for path in ("/stores/other/", "/stores/", "/queues")] == [404] * 3


def test_an_action_is_guarded_and_changes_and_audits_only_its_store(apps, caplog):
    caplog.set_level("INFO", "rota.dashboard")
    pause = {"path": "/stores/events/queues/pause", "data": {"queue": "mail"}}
    assert client_of(apps, "viewer").post(**pause, headers=OWN).status_code == 403
    assert client_of(apps).post(**pause, headers={"Origin": "http://other.example"}).status_code == 403
    for path in ("/", "/stores/events/jobs", "/stores/other/", "/metrics", f"/jobs/{new_id()}"):
        denied = client_of(apps, None).get(path)
        assert (denied.status_code, "orders" in denied.text) == (403, False)
    assert not apps["events"].store.pauses()
    client = client_of(apps)
    assert urljoin(pause["path"], client.post(**pause, headers=OWN).location) == "/stores/events/queues"
    assert [bool(apps[name].store.pauses()) for name in ("orders", "events")] == [False, True]
    assert ["ada" in text(client.get(f"/stores/{name}/audit")) for name in ("orders", "events")] == [False, True]
    assert "in store events, paused queue 'mail'" in caplog.text


def test_a_search_by_id_asks_all_stores(apps):
    client = client_of(apps)
    job = apps["events"].send("count")
    for path in ("/jobs?q=", "/jobs/", "/stores/orders/jobs?q=", "/stores/lost/jobs?q=", "/stores/events/jobs?q="):
        assert urljoin(path, client.get(path + job.id).location) == f"/stores/events/jobs/{job.id}"
    for path in ("/jobs", "/stores/orders/jobs"):
        assert "may be in a store that is unavailable: lost" in text(client.get(f"{path}?q={new_id()}"))
    assert "stores/orders/jobs?q=order%3D7" in client.get("/jobs?q=order=7").text


def test_the_metrics_have_a_store_label(apps):
    apps["events"].send("count")
    lines = client_of(apps).get("/metrics").text.splitlines()
    assert 'rota_jobs{queue="default",state="queued",store="events"} 1.0' in lines
    assert [line for line in lines if 'store="lost"' in line and "build_info" not in line] == ['rota_up{store="lost"} 0.0']
    assert lines.count("# TYPE rota_workers gauge") == 1


@pytest.mark.parametrize("given", [{}, {"a/b": Rota("memory://")}, {"..": Rota("memory://")}, {"orders": "redis://:secret@db"}])
def test_invalid_stores_are_refused(given):
    with pytest.raises(ConfigError) as raised:
        client_of(given)
    assert "secret" not in str(raised.value)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [only_full("postgres"), "redis"])
def test_a_hung_store_is_unavailable_and_collects_no_requests(kind, memory, request, tmp_path, monkeypatch):
    with ready_url(kind, request, tmp_path) as url, FaultProxy.before(url) as proxy, Rota(proxy.url) as far:
        far.send("count")
        client = client_of({"near": memory, "far": far})
        assert "Unavailable" not in text(client.get("/"))
        proxy.silence()
        monkeypatch.setattr(stores, "STORE_TIMEOUT", 0.3)
        assert "far Unavailable" in text(client.get("/"))
        assert client.get("/stores/far/queues").status_code == 503
        monkeypatch.setattr(stores, "STORE_TIMEOUT", 600)
        eventually(lambda: "near Healthy" in text(client.get("/")))  # it may have missed the short timeout too
        for _ in range(5):
            assert "near Healthy" in text(client.get("/"))
            assert [client.get(f"/stores/{name}/queues").status_code for name in ("near", "far")] == [200, 503]
        assert sum(thread.name == "rota-store-far" for thread in threading.enumerate()) == 2
        proxy.restore()
        eventually(lambda: "Unavailable" not in text(client.get("/")) and client.get("/stores/far/").status_code == 200)
