"""No command, form or route stores the placeholder in place of a secret, and no form sends a hidden mail elsewhere."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from shutil import copyfile
from typing import Any

import pytest
from click.testing import CliRunner, Result
from starlette.testclient import TestClient

from dashboard.shop import client_of, form_of, post, text
from rota import Cron, Job, Rota
from rota.cli.group import rota
from rota.cli.loader.options import Target
from rota.http import Api, Grant, Links
from rota.mail import Mailer, compose

pytestmark = pytest.mark.slow

HIDDEN = "[redacted]"
URL, SHOWN_URL = "postgresql://shop:hunter2@db/shop", "postgresql://shop:[redacted]@db/shop"
MAIL = {"sender": "a@example.org", "recipients": ["b@example.org"], "message_id": "<1@example.org>", "content": HIDDEN}
HARMLESS = [HIDDEN, f'he wrote "{HIDDEN}"', f"cannot connect to {SHOWN_URL}", {"title": HIDDEN}]


def make_app(url: str) -> Rota:
    app = Rota(url)

    @app.task(name="sync", keep_result=True)
    def sync(data: Any = None, api_key: str = "") -> None: ...

    return app


@pytest.fixture
def app(tmp_path: Path, sqlite_tables: Path) -> Iterator[Rota]:
    with make_app(f"sqlite:///{copyfile(sqlite_tables, tmp_path / 'jobs.db')}") as app:
        yield app


def run(app: Rota, *args: str, input: str | None = None) -> Result:
    return CliRunner().invoke(rota, args, input=input, obj=Target(loader=lambda: make_app(app.url)))


def cancelled(job: Job[Any]) -> Job[Any]:
    job.cancel()
    return job


def stored(job: Job[Any]) -> Any:
    return json.loads(job.refresh().row.args)


def edit(app: Rota, job: Job[Any], **texts: str) -> str:
    client = client_of(app)
    form = form_of(client.get(f"/jobs/arguments?id={job.id}"))
    return text(post(client, "/jobs/arguments", form | {f"arg-{name}": value for name, value in texts.items()}))


@pytest.mark.parametrize(
    ("args", "rows", "words"),
    [
        (["--kwargs", '{"api_key": "[redacted]"}'], None, "api_key is the placeholder"),
        (["1", HIDDEN], None, "api_key is the placeholder"),
        (["--json-args", '[[{"token": "[redacted]"}]]'], None, "data[0].token is the placeholder"),
        (["--json-args", json.dumps([MAIL])], None, "data.content is the placeholder"),
        ([SHOWN_URL], None, "data is a URL with the placeholder"),
        (["https://shop/?access_token=[redacted]"], None, "data is a URL with the placeholder"),
        (["--from", "-"], '{"data": {"token": "[redacted]"}}', "line 1: data.token is the placeholder"),
        (["--from", "-"], "data,api_key\nhttps://db/?password=[redacted],k\n", "line 2: data is a URL"),
        (["--from", "-", "--rename-column", "k=api_key"], "data,k\n1,[redacted]\n", "line 2: api_key is the placeholder"),
    ],
)
def test_send_refuses_the_placeholder_for_a_secret(app: Rota, args: list[str], rows: str | None, words: str) -> None:
    assert words in run(app, "send", "sync", *args, input=rows).stderr
    assert app.jobs() == []


def test_without_the_tasks_code_a_positional_placeholder_is_refused(app: Rota) -> None:
    assert "pass the argument by name" in run(app, "send", "elsewhere", HIDDEN).stderr
    assert run(app, "send", "elsewhere", "--kwargs", '{"note": "[redacted]"}').exit_code == 0
    assert len(app.jobs()) == 1


def test_harmless_text_with_the_placeholder_is_enqueued(app: Rota) -> None:
    run(app, "send", "sync", "--json-args", json.dumps([HARMLESS]))
    post(client_of(app), "/jobs/new", {"task": "sync", "arg-data": json.dumps(HARMLESS), "json-data": "1"})
    edit(app, cancelled(app.tasks["sync"].enqueue("old")), data=HIDDEN)
    outcomes = 'data,status,result,error,job_id\n[redacted],failed,,,1\n"he wrote ""[redacted]""",failed,,,2\n'
    run(app, "send", "sync", "--from", "-", input=outcomes)
    assert [stored(job)["data"] for job in app.jobs()] == [HARMLESS[1], HIDDEN, HIDDEN, HARMLESS, HARMLESS]


def test_python_can_forward_the_placeholder(app: Rota) -> None:
    assert stored(app.tasks["sync"].enqueue(SHOWN_URL, HIDDEN)) == {"data": SHOWN_URL, "api_key": HIDDEN}


def test_the_other_commands_refuse_the_placeholder(app: Rota) -> None:
    waiting = app.tasks["sync"].enqueue()
    stopped = cancelled(app.tasks["sync"].enqueue())
    for args in (
        ("schedules", "add", "sync", "daily", "1", HIDDEN, "--cron", "@daily"),
        ("jobs", "retry", stopped.id, "--set", f"api_key={HIDDEN}"),
        ("jobs", "signal", waiting.id, "token", '"[redacted]"', "--force"),
        ("jobs", "post", waiting.id, "login", '{"password": "[redacted]"}'),
    ):
        assert "is the placeholder" in run(app, *args).stderr, args


def test_the_dashboards_forms_refuse_the_placeholder_in_a_field_named_by_redact(app: Rota) -> None:
    client = client_of(app, redact=["iban"])
    job = app.tasks["sync"].enqueue()
    value = '{"iban": "[redacted]"}'
    for path, form in (
        ("/jobs/new", {"task": "sync", "arg-data": value, "json-data": "1"}),
        ("/schedules/edit", {"new": "1", "task": "sync", "name": "daily", "when": "@daily", "args": f"[{value}]"}),
        ("/jobs/signal", {"id": job.id, "name": "account", "value": value}),
        ("/jobs/post", {"id": job.id, "name": "account", "value": value}),
    ):
        assert ".iban is the placeholder" in text(post(client, path, form)), path


def test_the_http_api_refuses_the_placeholder_except_from_a_signed_link(app: Rota) -> None:
    job = app.tasks["sync"].enqueue()
    value = {"token": HIDDEN}
    secret = "s" * 32
    grant = Grant("ada", actions=["enqueue", "read", "signal"])
    with TestClient(Api(app, authorize=lambda _: grant, secret=secret)) as client:
        for path, body, parameter in (
            ("tasks/sync/jobs", {"args": [1, HIDDEN]}, "api_key"),
            ("tasks/sync/messages", {"name": "login", "value": value, "job": {"options": {"key": "k"}}}, "body"),
            (f"jobs/{job.id}/signals/go", value, "body"),
            (f"jobs/{job.id}/messages/login", value, "body"),
        ):
            problem = client.post(f"/v1/{path}", json=body).json()
            assert (problem.get("status"), problem.get("parameter")) == (422, parameter), path
        assert client.post(Links(secret).signal(job, "go"), json=value).json()["sent"]


def test_an_edit_keeps_a_masked_text_that_is_left_as_shown(app: Rota) -> None:
    key = "k-0123456789"
    data = {"dsn": URL, "mirrors": [URL], "link": f"/?k={key}", key: 1, "tries": 1}
    job = cancelled(app.tasks["sync"].enqueue(data, key))
    shown = {"dsn": SHOWN_URL, "mirrors": [SHOWN_URL], "link": f"/?k={HIDDEN}", HIDDEN: 1}
    for change in ({"dsn": SHOWN_URL.replace("@db", "@other")}, {"link": f"/new?k={HIDDEN}"}, {"copy": f"/?k={HIDDEN}"}):
        assert "stands for no stored secret" in edit(app, job, data=json.dumps(shown | change))
    assert "retried the job" in edit(app, job, data=json.dumps(shown | {"tries": 2}))
    assert stored(job) == {"data": data | {"tries": 2}, "api_key": key}


def test_a_job_whose_arguments_name_is_masked_has_a_page_but_no_form(app: Rota) -> None:
    job = cancelled(app.send("elsewhere", password="password"))
    assert client_of(app).get(f"/jobs/{job.id}").status_code == 200
    assert "repeats a secret" in run(app, "jobs", "retry", job.id, "--set", "password=new").stderr


def test_a_schedules_form_hides_and_keeps_the_password_of_a_url(app: Rota) -> None:
    app.tasks["sync"].save_schedule(Cron("@daily", name="daily"), URL)
    client = client_of(app)
    page = client.get("/schedules/edit?task=sync&name=daily")
    assert "hunter2" not in page.text
    assert "Edited schedule" in text(post(client, "/schedules/edit", form_of(page) | {"when": "@hourly"}))
    assert [each.job and json.loads(each.job.args) for each in app.schedules()] == [{"data": URL}]


def test_only_the_command_line_can_send_a_hidden_mail_elsewhere(app: Rota) -> None:
    mailer = Mailer(app, url="console:", sender="shop@example.org")
    job = cancelled(mailer.deliver_later(compose(to="ada@example.org", subject="Reset", text="Your link")))
    mail = stored(job)["message"]
    shown, elsewhere = mail | {"content": HIDDEN}, {"recipients": ["eve@example.org"]}
    for change in (elsewhere, {"sender": "eve@example.org"}):
        assert "cannot be changed here" in edit(app, job, message=json.dumps(shown | change))
    assert "retried the job" in edit(app, job, message=json.dumps(shown, sort_keys=True))
    assert "retried the job" in edit(app, cancelled(job), message=json.dumps(shown | elsewhere | {"content": "To: eve\n\nHi"}))

    other = cancelled(app.tasks["sync"].enqueue([mail]))
    assert "cannot be changed here" in edit(app, other, data=json.dumps([shown | elsewhere]))
    run(app, "jobs", "retry", other.id, "--set", f"data={json.dumps([shown | elsewhere])}")
    assert stored(other) == {"data": [mail | elsewhere]}
