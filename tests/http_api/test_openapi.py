"""The OpenAPI document describes what the API accepts and returns."""

import json
import re
from itertools import combinations

import jsonschema_rs
import pytest
from starlette.applications import Starlette
from starlette.routing import Mount
from starlette.testclient import TestClient

from http_api.catalog import declare
from rota import Rota
from rota.codec.json_schema import rewrite
from rota.http import Api, Grant
from rota.http.enqueue import CallOptions
from rota.http.routes import ROUTES


@pytest.fixture
def app():
    with Rota("memory://") as app:
        declare(app)
        yield app


def client_of(app, **grant):
    return TestClient(Api(app, authorize=lambda request: Grant("ada", **grant)))


def document_of(app, **grant):
    with client_of(app, **grant) as client:
        return client.get("/openapi.json").json()


def fits(value, name, document):
    schema = {"components": document["components"], "$ref": f"#/components/schemas/{name}"}
    return jsonschema_rs.Draft202012Validator(schema).is_valid(value)


SCALARS = ["1.10", "aGk=", "2026-01-02T03:04:05Z", "2026-01-02", "PT5S", "00000000-0000-0000-0000-000000000001", 0.5]
LEAF = {"weight": 1.5, "children": []}
CALLS = [
    ("resize", {"kwargs": {"path": "a", "size": "small"}}, {"kwargs": {"path": "a", "size": "huge"}}),
    ("resize", {"args": ["a"], "kwargs": {"size": "small"}}, {"kwargs": {"path": "a"}}),
    ("resize", {"args": ["a", "large", {"leftEdge": 1}]}, {"args": ["a", "large", {"leftEdge": -1}]}),
    ("scalars", {"args": SCALARS}, {"args": [*SCALARS, 1]}),
    ("greet", {"args": [{"fullName": "A", "pin_secret": 1, "referrer": {"fullName": "B"}}]}, {"args": [{}]}),
    (
        "weigh",
        {"args": [{"weight": 1, "children": [LEAF]}, [[1], [1, 2]], "1/3"]},
        {"args": [{"weight": 1, "children": [LEAF | {"weight": "x"}]}, []]},
    ),
    ("either", {"args": [{"leftEdge": 1}]}, {"args": [{"$type": "Login", "value": {"leftEdge": 1}}]}),
    ("spread", {"args": [1, "a", 2.5], "kwargs": {"token": 1}}, {"args": [1, "a", "b"]}),
    ("spread", {"args": [1], "kwargs": {"second": "a"}}, {"args": [1], "kwargs": {"third": "a"}}),
    ("flags", {"args": [[None]], "kwargs": {"loud": True}}, {"args": [1], "kwargs": {"loud": 1}}),
    ("export", {"args": [{"pages": 1}]}, {}),
    ("rows", {"args": [[], [1, "a"], "auto"]}, {"args": [[], [1, "a"], 3]}),
    ("rows", {"args": [[1, "a"], [1, "a"]]}, {"args": [[], [1, "a", 2]]}),
    ("a.b", {"args": [{"line": {"sku": 1}}]}, {"args": [{"line": {"sku": "1"}}]}),
    ("a%2Fb", {"args": [{"line": {"sku": "1"}}]}, {"args": [{"line": {"sku": 1}}]}),
    ("%7B%C3%BC%7D%3F%23%25%3Cb%3E", {}, {"args": [1]}),
    ("index", {"args": [{"leftEdge": 1}]}, {"args": [[{"leftEdge": 1}]]}),
]


def test_the_schemas_agree_with_the_codec(app):
    document = document_of(app)
    with client_of(app) as client:
        for name, good, bad in CALLS:
            path = f"/v1/tasks/{name}/jobs"
            body = document["paths"][path]["post"]["requestBody"]["content"]["application/json"]["schema"]
            call = body["anyOf"][0]["$ref"].rpartition("/")[2]
            assert (fits(good, call, document), fits(bad, call, document)) == (True, False), name
            assert client.post(path, json=bad).status_code == 422, name
            id = client.post(path, json=good).raise_for_status().json()["id"]
            app.drain()
            job = client.get(f"/v1/jobs/{id}").json()
            assert job["status"] == "succeeded"
            assert fits(job, call.replace("_call", "_job"), document), job["result"]
            if name not in ("flags", "export"):  # their results are open
                assert not fits(job | {"result": [1]}, call.replace("_call", "_job"), document), name


def test_the_schema_of_a_job_has_the_keys_of_its_json_form(app):
    schema = document_of(app)["components"]["schemas"]["Job"]
    keys = list(app.send("other").to_dict())
    assert (list(schema["properties"]), schema["required"]) == (keys, [key for key in keys if key != "result"])


def test_every_route_is_described_under_an_id_of_its_own(app):
    paths = document_of(app)["paths"]
    described = {(method.upper(), re.sub("(?<=/tasks/)[^/]+", "{name}", path)) for path in paths for method in paths[path]}
    assert described == {(method, path.replace(":path", "")) for method, path, _ in ROUTES if path != "/openapi.json"}
    ids = [operation["operationId"] for path in paths.values() for operation in path.values()]
    assert len(set(ids)) == len(ids)
    assert all(id.isascii() and id.isidentifier() for id in ids)


def test_defaults_are_not_published(app):
    assert not re.search("hunter2|987654", json.dumps(document_of(app)))


def test_the_document_shows_only_what_is_granted(app):
    document = document_of(app, actions=["enqueue"], tasks=["resize"])
    assert list(document["paths"]) == ["/v1/tasks/resize/jobs"]
    assert not re.search("greet|Customer", json.dumps(document))
    reader = document_of(app, actions=["read"], tasks=["resize"])
    assert "/v1/tasks/resize/jobs" not in reader["paths"]
    assert "resize_job" in reader["components"]["schemas"]


def test_a_task_whose_annotations_cannot_be_read_has_an_open_schema(app):
    @app.task(name="broken", keep_result=True)
    def broken(value: "Missing") -> "Missing": ...  # noqa: F821

    assert fits({"args": [1], "kwargs": {"a": 2}}, "broken_call", document_of(app))


def test_the_server_is_the_prefix_of_the_mount(app):
    host = Starlette(routes=[Mount("/my jobs", Api(app, authorize=lambda request: Grant("ada")))])
    with TestClient(host) as client:
        assert client.get("/my jobs/openapi.json").json()["servers"] == [{"url": "/my%20jobs"}]
    assert document_of(app)["servers"] == [{"url": "/"}]


ID = "0198c0de-0000-7000-8000-000000000000"
VALUES = [None, True, False, -1, 0, 1, 1.5, 2**31, "", "a", "a\n", "a" * 201, "0s", "1h30m", "2 days", "PT5M", "5 moons", ID]
VALUES += ["started", "forever", "ended", "2030-01-02T03:04:05Z"]
TOGETHER = {"delay": 1, "run_at": VALUES[-1], "key": "a", "key_until": "1h", "replace": True, "max_delay": 5, "after": ID}
TOGETHER |= {"when": "ended", "sequence": "a", "halt": True}


@pytest.mark.parametrize("size", [1, 2, pytest.param(3, marks=pytest.mark.slow)])
def test_options_that_fit_the_schema_are_accepted(app, size):
    document = document_of(app)
    parent = app.send("index").id
    schema = document | {"$ref": "#/components/schemas/CallOptions"}
    validator = jsonschema_rs.Draft202012Validator(schema, validate_formats=True)
    assert list(document["components"]["schemas"]["CallOptions"]["properties"]) == list(CallOptions.__struct_fields__)
    singles = [{name: value} for name in CallOptions.__struct_fields__ for value in VALUES]
    groups = [dict(group) for group in combinations(TOGETHER.items(), size)]
    with client_of(app) as client:
        for options in filter(validator.is_valid, singles) if size == 1 else groups:
            sent = options | ({"after": parent} if options.get("after") == ID else {})
            response = client.post("/v1/tasks/export/jobs", json={"args": [{"pages": 1}], "options": sent})
            assert response.is_success == validator.is_valid(options), (options, response.text)


def test_an_argument_is_described_by_name_or_by_position_but_not_both(app):
    document = document_of(app)
    assert not fits({"args": ["a"], "kwargs": {"path": "a", "size": "small"}}, "resize_call", document)
    assert not fits({"args": ["a"]}, "resize_call", document)
    assert not fits({"args": [1, "a"], "kwargs": {"second": 2}}, "spread_call", document)


def test_the_document_leaves_out_what_a_grant_fixes(app):
    document = document_of(app, actions=["enqueue"], arguments={"path": "a"})
    assert list(document["paths"]) == ["/v1/tasks/resize/jobs"]
    assert fits({"kwargs": {"size": "small"}}, "resize_call", document)
    assert not fits({"args": ["small"]}, "resize_call", document)


def test_an_array_has_a_schema_for_its_items_and_an_enum_one_type(app):
    """openapi-python-client otherwise drops the operation, and for `"items": false` the whole client."""

    def check(schema):
        assert schema.get("type") != "array" or isinstance(schema.get("items"), dict), schema
        assert len({type(each) for each in schema.get("enum", ()) if each is not None}) <= 1, schema
        return schema

    for schema in document_of(app)["components"]["schemas"].values():
        rewrite(schema, check)
