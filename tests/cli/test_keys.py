"""`rota keys`, and lasting keys in other commands."""

from __future__ import annotations

from cli.conftest import Call
from rota import Rota

SEND = ("send", "charge", "--key", "evt_1", "--key-until", "forever")


def test_an_operator_sees_what_holds_a_key_and_releases_it(call: Call, url: str) -> None:
    id = call(*SEND).strip()
    assert "key until" in call("jobs", "show", id)
    shown = call.json("jobs", "show", id)["lasting_key"]
    assert (shown["job"], shown["expires_at"]) == (id, None)
    with Rota(url) as app:
        app.delete(id)
    assert call.json(*SEND) == {"id": id, "existed": True}
    assert call.json("keys", "--task", "charge", "--key", "evt_1") == {"keys": [shown | {"status": None}], "more": False}
    assert call("keys").splitlines()[1].split() == ["charge", "evt_1", id, "gone", "forever"]
    assert call.json("keys", "release", "charge", "evt_1") == {"released": shown, "unfinished_job": None}
    assert "released the key 'evt_1' of task 'charge'" in call("audit")
    assert (call("keys"), call.json(*SEND)["existed"]) == ("no lasting keys\n", False)


def test_a_release_names_the_unfinished_job_that_keeps_the_key(call: Call) -> None:
    id = call(*SEND[:-1], "24h").strip()
    assert call.json("keys")["keys"][0]["expires_at"] is not None
    assert f"job {id} keeps the key until it finishes" in call("keys", "release", "charge", "evt_1")
    assert "has no lasting key" in call("keys", "release", "charge", "evt_1")
    call(*SEND[:-1], "always", status=2)
    call("keys", "--key", "evt_1", status=2)
