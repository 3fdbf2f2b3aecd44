"""The caller of a restricted grant reaches no job but its own."""

from contextvars import ContextVar
from dataclasses import replace

import pytest
from starlette.testclient import TestClient

from rota import ConfigError, Rota, current_job
from rota.http import Api, Grant
from rota.http.access import ACTIONS, OPTIONS, SCOPED_OPTIONS
from rota.http.enqueue import CallOptions
from rota.http.schemas import JOB
from rota.http.scopes import SHOWN_TO_ALL, SHOWN_TO_READER, SHOWN_TO_SENDER


@pytest.fixture
def quote(app):
    @app.task(name="quote", keep_result=True)
    def quote(customer: str) -> str:
        return f"price for {customer}"

    return quote


class Caller:
    def __init__(self, app, user="partner", **terms):
        grant = Grant(user, **{"actions": ["enqueue"], "tasks": ["quote"]} | terms)
        self.client = TestClient(Api(app, authorize=lambda request: grant))

    def post(self, **options):
        return self.client.post("/v1/tasks/quote/jobs", json={"args": ["mine"], "options": options})


def test_every_option_and_job_field_is_classified_for_scoping(quote):
    assert sorted(OPTIONS) == sorted(CallOptions.__struct_fields__)
    fields = quote.enqueue("a").to_dict()
    assert sorted([*SHOWN_TO_ALL, *SHOWN_TO_SENDER, *SHOWN_TO_READER]) == sorted(JOB["properties"]) == sorted(fields)
    assert set(SCOPED_OPTIONS) == {"key", "sequence", "fair", "after"}


@pytest.mark.parametrize("key", ["order:1", "k" * 200])
@pytest.mark.parametrize("options", [{}, {"replace": True, "delay": 9}, {"key_until": "forever"}])
def test_a_key_is_the_users_own(app, quote, key, options):
    private = quote.using(key=key, **options).enqueue("private")
    callers = [Caller(app, user) for user in ("partner", "other", "partner")]
    first, second, repeat = (caller.post(key=key, **options).json() for caller in callers)
    assert [each["existed"] for each in (first, second, repeat)] == [False, False, True]
    assert (repeat["id"], "private" in private.refresh().row.args) == (first["id"], True)
    assert len(key) > 100 or first["key"] == key


def test_no_user_can_spell_anothers_key(app, quote):
    theirs = Caller(app, "a").post(key="b:c").json()
    stored = app.get(theirs["id"]).row.key
    assert [Caller(app, "a:b").post(key="c").status_code, Caller(app, "x").post(key=stored).status_code] == [201, 201]
    assert Caller(app, "x", shared=["key"]).post(key=stored).status_code == 422


def test_a_sequence_and_a_fairness_key_are_the_users_own(app, quote):
    caller = Caller(app)
    ahead = caller.post(sequence="account:7", fair=7, delay="3650d").json()
    behind = caller.post(sequence="account:7").json()
    other = quote.using(sequence="account:7", fair=7).enqueue("other")
    app.drain()
    assert (other.refresh().status, app.get(behind["id"]).status) == ("succeeded", "scheduled")
    assert (ahead["sequence"], ahead["fair"], app.get(ahead["id"]).row.fair != other.row.fair) == ("account:7", "7", True)


@pytest.mark.parametrize(
    ("terms", "status"), [({}, 422), ({"actions": ["enqueue", "read"]}, 201), ({"shared": ["after"]}, 201)]
)
def test_after_accepts_own_jobs_and_those_that_the_grant_allows(app, quote, terms, status):
    caller = Caller(app, **terms)
    others = [quote.enqueue("private").id, Caller(app, "other").post().json()["id"]]
    assert [caller.post(after=id).status_code for id in others] == [status] * 2
    assert caller.post(after=caller.post().json()["id"]).status_code == 201


@pytest.mark.parametrize("terms", [{"shared": ["key"]}, {"actions": Grant("").actions, "tasks": None}])
def test_a_grant_can_share_the_apps_keys(app, quote, terms):
    job = quote.using(key="order:1").enqueue("private")
    assert Caller(app, **terms).post(key="order:1").json()["id"] == job.id


@pytest.mark.parametrize(("actions", "result"), [(["enqueue"], None), (["enqueue", "read"], "price for mine")])
def test_only_a_reader_gets_the_outcome(app, quote, actions, result):
    caller = Caller(app, actions=actions)
    caller.post(key="once", key_until="forever")
    app.drain()
    job = caller.post(key="once", key_until="forever").json()
    assert (job["status"], job["result"], job["worker"] is None, job["context"]) == ("succeeded", result, result is None, None)


def test_cancelling_does_not_show_another_job(app, quote):
    job = quote.using(key="secret").enqueue("private")
    shown = Caller(app, actions=["cancel"]).client.post(f"/v1/jobs/{job.id}/cancel")
    assert (shown.json()["status"], "private" in shown.text, "secret" in shown.text) == ("cancelled", False, False)


def test_a_list_by_key_finds_the_callers_job_and_the_apps_job(app, quote):
    caller = Caller(app, actions=["enqueue", "list"])
    ids = [quote.using(key="k").enqueue("a").id, caller.post(key="k").json()["id"]]
    Caller(app, "other").post(key="k")
    assert [job["id"] for job in caller.client.get("/v1/jobs?task=quote&key=k").json()["jobs"]] == ids[::-1]


def test_a_message_id_is_the_users_own(app, quote):
    job = quote.enqueue("a")
    job.post("turn", 1, id="a")
    clients = [Caller(app, user, actions=["signal"]).client for user in ("partner", "other", "partner")]
    assert [each.post(f"/v1/jobs/{job.id}/messages/turn?id=a").json()["added"] for each in clients] == [True, True, False]


@pytest.mark.parametrize("shared", [[], ["key"]])
def test_a_message_id_has_the_same_scope_on_both_routes(app, quote, shared):
    client = Caller(app, actions=["enqueue", "signal"], shared=shared).client
    body = {"name": "turn", "id": "a", "job": {"args": ["mine"], "options": {"key": "k"}}}
    id = client.post("/v1/tasks/quote/messages", json=body).json()["id"]
    assert not client.post(f"/v1/jobs/{id}/messages/turn?id=a").json()["added"]
    assert app.get(id).post("turn", 1, id="a") == (not shared)
    refused = [client.post("/v1/tasks/quote/messages", json=body | {"id": ""}), client.post(f"/v1/jobs/{id}/messages/turn?id=")]
    assert [each.status_code for each in refused] == [422, 422]


def test_a_grant_can_list_its_options(app, quote):
    caller = Caller(app, options=["delay"])
    refused = caller.post(delay=1, priority=9)
    assert (refused.status_code, refused.json()["parameter"], caller.post(delay=1).status_code) == (403, "priority", 201)
    assert list(caller.client.get("/openapi.json").json()["components"]["schemas"]["CallOptions"]["properties"]) == ["delay"]
    assert Caller(app, options=[]).post(delay=1).status_code == 403


@pytest.mark.parametrize("terms", [{"options": "queue"}, {"options": ["prio"]}, {"shared": ["queue"]}, {"shared": "key"}])
def test_a_grant_refuses_unknown_options(terms):
    with pytest.raises(ConfigError, match="pass a list"):
        Grant("ada", **terms)


def test_a_fairness_key_is_escaped_once(app, quote):
    assert Caller(app).post(fair='a"b').json()["fair"] == quote.using(fair='a"b').enqueue("x").to_dict()["fair"]


def test_the_duplicate_of_a_lasting_key_needs_no_parent(app, quote):
    caller = Caller(app)
    private = quote.enqueue("private")
    options = {"key": "k", "key_until": "forever", "after": (parent := caller.post().json()["id"])}
    first = caller.post(**options).json()
    app.drain()
    app.get(parent).delete()
    assert caller.post(**options).json()["id"] == first["id"]
    refused = [options | {"key": "new"}, options | {"after": [parent, private.id]}]
    assert [caller.post(**each).status_code for each in refused] == [422, 422]


tenant = ContextVar("tenant", default="nobody")


def test_a_job_gets_the_context_that_a_sync_authorize_sets():
    def authorize(request):
        tenant.set(request.headers["who"])
        return Grant(request.headers["who"], actions=["enqueue"])

    with Rota("memory://", context=[tenant]) as app:
        seen = []
        app.task(name="quote")(lambda: seen.append(tenant.get()))
        TestClient(Api(app, authorize=authorize)).post("/v1/tasks/quote/jobs", json={}, headers={"who": "acme"})
        app.drain()
    assert seen == ["acme"]


@pytest.mark.parametrize(
    ("terms", "restricted"),
    [({"tasks": None}, True), ({"actions": ACTIONS}, True), ({"tasks": None, "actions": ACTIONS}, False)],
)
def test_a_grant_is_restricted_by_its_actions_as_by_its_tasks(app, quote, terms, restricted):
    quote.using(key="k").enqueue("private")
    caller = Caller(app, **terms)
    assert caller.post(key="k").json()["existed"] is not restricted
    assert caller.post(key="rota.user:other:k").status_code == 201


def owner(app, user, **terms):
    return Caller(app, user, **{"actions": ACTIONS, "tasks": None, "own": True} | terms)


def test_own_confines_every_route_to_the_users_jobs(app, quote):
    acme, bakery = owner(app, "acme"), owner(app, "bakery")
    others = [quote.enqueue("private").id, bakery.post().json()["id"]]
    location = acme.post(key="a").headers["Location"]
    for id in others:
        for path in ("", "/events"):
            assert acme.client.get(f"/v1/jobs/{id}{path}").status_code == 404
        for path in ("cancel", "retry", "signals/paid", "messages/item"):
            assert acme.client.post(f"/v1/jobs/{id}/{path}").status_code == 404
        assert acme.post(after=id).status_code == 422
    for path in ("/v1/queues", "/v1/health", f"{location}/explanation"):
        assert acme.client.get(path).status_code == 403
    assert acme.client.post(f"{location}/retry?followers=true").status_code == 403
    app.drain()
    assert acme.client.get(location).json()["result"] == "price for mine"
    for query in ("", "?task=quote", "?key=a", "?status=succeeded"):
        assert [f"/v1/jobs/{job['id']}" for job in acme.client.get(f"/v1/jobs{query}").json()["jobs"]] == [location]
    assert owner(app, "acme", tasks=["other"]).client.get("/v1/jobs").json()["jobs"] == []


def test_paging_lists_each_own_job_once(app, quote):
    acme, bakery = owner(app, "acme"), owner(app, "bakery")
    ids = [caller.post().json()["id"] for caller in [acme, bakery] * 3]
    first = acme.client.get("/v1/jobs?limit=2").json()
    last = acme.client.get(f"/v1/jobs?limit=2&before={first['next']}").json()
    assert ([job["id"] for job in first["jobs"] + last["jobs"]], last["next"]) == (ids[::2][::-1], None)


def test_a_shared_key_does_not_show_anothers_job_to_an_owner(app, quote):
    quote.using(key="a").enqueue("private")
    assert "private" not in owner(app, "acme", shared=["key"]).post(key="a").text


def test_a_job_that_continues_as_new_keeps_its_owner(app):
    @app.task(name="quote", keep_result=True)
    def quote(customer: str) -> str:
        return customer if customer == "done" else current_job().continue_as_new("done")

    location = (acme := owner(app, "acme")).post().headers["Location"]
    app.drain()
    assert acme.client.get(location).json()["result"] == "done"


@pytest.mark.parametrize(
    ("call", "status"),
    [
        ({}, 201),
        ({"args": ["acme"]}, 201),
        ({"kwargs": {"customer": "acme"}}, 201),
        ({"args": ["bakery"]}, 403),
        ({"kwargs": {"customer": "bakery"}}, 403),
        ({"args": ["acme"], "kwargs": {"customer": "bakery"}}, 422),
    ],
)
def test_a_grant_fixes_arguments(app, quote, call, status):
    client = owner(app, "acme", arguments={"customer": "acme"}).client
    assert client.post("/v1/tasks/quote/jobs", json=call).status_code == status
    app.drain()
    assert [job.to_dict()["result"] for job in app.jobs()] == ["price for acme"] * (status == 201)


@pytest.mark.parametrize(("terms", "status"), [({}, 404), ({"own": False}, 200)])
def test_a_grant_that_fixes_arguments_reaches_only_its_users_jobs(app, quote, terms, status):
    def authorize(request):
        user = request.headers["User"]
        return replace(Grant(user, **terms), arguments={"customer": user})

    client = TestClient(Api(app, authorize=authorize))
    path = client.post("/v1/tasks/quote/jobs", json={}, headers={"User": "acme"}).headers["Location"]
    assert [client.get(path, headers={"User": user}).status_code for user in ("acme", "bolt")] == [200, status]


def test_a_misspelt_fixed_argument_refuses_the_call(app):
    app.task(name="quote")(lambda customer, **more: None)
    response = owner(app, "acme", arguments={"tenant": "acme"}).post()
    assert (response.status_code, "'tenant'" in response.text, list(app.jobs())) == (403, True, [])


@pytest.mark.parametrize("terms", [{"own": "yes"}, {"arguments": ["tenant"]}, {"arguments": {"tenant": object()}}])
def test_invalid_terms_of_a_tenants_grant_are_refused(terms):
    with pytest.raises(ConfigError, match=next(iter(terms))):
        Grant("acme", **terms)


@pytest.mark.parametrize(
    ("own", "calls"), [(True, [["acme", "acme"], ["bakery", "bakery"]]), (False, [["acme", "bakery"] * 2])]
)
def test_an_owners_items_share_a_call_with_nobody_elses(app, own, calls):
    @app.batch(name="quote", size=4, wait=0, retry=None)
    def quote(customers: list[str]) -> None:
        raise ValueError(customers)

    clients = {user: owner(app, user, own=own, tasks=["quote"]).client for user in ("acme", "bakery")}
    for user in [*clients] * 2:
        clients[user].post("/v1/tasks/quote/jobs", json={"args": [user]})
    app.drain()
    shown = [{job["reason"] for job in client.get("/v1/jobs?task=quote").json()["jobs"]} for client in clients.values()]
    assert shown == [{str(calls[0])}, {str(calls[-1])}]


@pytest.mark.parametrize("path", ["/v1/queues", "/v1/health", "/v1/jobs/01a2e089-731c-7015-97e5-18853cf5185d/explanation"])
def test_a_grant_for_all_tasks_still_needs_monitor(app, path):
    actions = [each for each in ACTIONS if each != "monitor"]
    assert Caller(app, tasks=None, actions=actions).client.get(path).status_code == 403


def test_an_owner_finds_its_job_by_a_shared_key(app, quote):
    acme = owner(app, "acme", shared=["key"])
    id = acme.post(key="a").json()["id"]
    assert [job["id"] for job in acme.client.get("/v1/jobs?key=a").json()["jobs"]] == [id]


def test_list_without_read_shows_whole_jobs(app, quote):
    quote.enqueue("ada")
    app.drain()
    [job] = Caller(app, actions=["list"]).client.get("/v1/jobs?task=quote").json()["jobs"]
    assert job["result"] == "price for ada"


def test_a_scoped_key_of_200_characters_is_not_hashed(app, quote):
    key = "k" * (200 - len("rota.user:partner:"))
    assert Caller(app).post(key=key).json()["key"] == key


def test_one_task_name_is_not_a_list_of_tasks():
    """As a string, `tasks="quote_all"` would also grant the task `quote`."""
    with pytest.raises(ConfigError, match="list of task names"):
        Grant("acme", tasks="quote_all")


def test_an_owners_first_page_has_its_jobs_and_next_is_one_of_them(app, quote, monkeypatch):
    monkeypatch.setattr("rota.admin.search.MAX_FILTERED", 2)
    acme, bakery = owner(app, "acme"), owner(app, "bakery")
    own = [caller.post().json()["id"] for caller in [acme] * 3 + [bakery] * 9][:3]
    first = acme.client.get("/v1/jobs?limit=2").json()
    assert ([job["id"] for job in first["jobs"]], first["next"]) == ([own[2], own[1]], own[1])
    last = acme.client.get(f"/v1/jobs?limit=2&before={own[1]}").json()
    assert ([job["id"] for job in last["jobs"]], last["next"]) == ([own[0]], None)


def test_a_declared_sequence_is_the_callers_own_unless_sequences_are_shared(app):
    app.task(name="quote", sequence=lambda customer: customer)(lambda customer: None)
    ids = [Caller(app, shared=shared).post().json()["id"] for shared in ([], ["sequence"])]
    assert [app.get(id).row.sequence for id in ids] == ["rota.user:partner:mine", "mine"]


def test_a_declared_key_is_the_callers_own_unless_keys_are_shared(app):
    own = app.task(name="quote", key=lambda customer: customer)(lambda customer: None).enqueue("mine")
    first, second = (Caller(app).post().json() for _ in range(2))
    assert (first["key"], second["id"]) == ("mine", first["id"])
    assert first["id"] != own.id
    assert Caller(app, shared=["key"]).post().json()["id"] == own.id
