"""Values that Schemathesis does not generate, such as lone surrogates, get no 500 wherever a request can have them."""

from urllib.parse import quote

import pytest
from starlette.testclient import TestClient

from http_api.catalog import declare
from rota import Rota
from rota.http import Api, Grant

TEXTS = ("\0", "\ud800", "9" * 5000, "1e400", "nan", "9999-12-31T23:59:59-23:59", "0001-01-01T00:00:00+23:59")
LITERALS = (r'"\u0000"', r'"\ud800"', "9" * 30, "-" + "9" * 400, "9" * 5000, "1e308", "1e400", *(f'"{x}"' for x in TEXTS[2:]))


def requests_of(document, id):
    """Yield the method, the path and the further arguments of each request."""
    options = document["components"]["schemas"]["CallOptions"]["properties"]
    for value in LITERALS:
        for path, body in (
            *(("tasks/spread/jobs", f'{{"args":[1],"options":{{"{name}":{value}}}}}') for name in options),
            *((f"tasks/{task}/jobs", f'{{"args":[{value}]}}') for task in ("flags", "spread", "greet", "either")),
            ("tasks/spread/jobs", f'{{"args":[1],"kwargs":{{{value}:1}}}}'),
            ("tasks/greet/jobs", f'{{"args":[{{"fullName":{value}}}]}}'),
            (f"jobs/{id}/signals/go", value),
        ):
            yield "POST", f"/v1/{path}", {"content": body, "headers": {"content-type": "application/json"}}
    for text in TEXTS:
        value = quote(text, errors="surrogatepass")
        yield "POST", f"/v1/tasks/{value}/jobs", {"json": {}}
        yield "POST", "/v1/tasks/spread/jobs", {"json": {"args": [1]}, "headers": {"idempotency-key": value}}
        for template, methods in document["paths"].items():
            for method, operation in methods.items():
                path = template.format(id=id, name="go")
                for each in operation["parameters"]:
                    if each["in"] == "path":
                        yield method, template.format_map({"id": id, "name": "go", each["name"]: value}), {}
                    elif each["in"] == "query":
                        yield method, f"{path}?{each['name']}={value}", {}


@pytest.mark.slow
@pytest.mark.all_stores
@pytest.mark.full(unless="postgres|redis")
def test_no_value_gets_a_server_error(store_url):
    with Rota(store_url) as app, TestClient(Api(app, authorize=lambda request: Grant("ada"))) as client:
        declare(app)
        ended, waiting = app.send("spread", 1), app.send("undeclared")
        app.drain()
        failed = []
        for method, path, rest in [*requests_of(client.get("/openapi.json").json(), ended.id), ("GET", "/v1/jobs", {})]:
            path = path.replace(ended.id, waiting.id) if "/signals/" in path else path
            if (status := client.request(method, path, **rest).status_code) >= 500:
                failed.append(f"{status} {method} {path:.90} {rest.get('content', ''):.90}")
        assert not failed, "\n".join(failed)
