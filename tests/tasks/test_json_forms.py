"""What a job's handle returns can be returned from a web route as it is."""

import json
from typing import Any

import flask
import pytest
from click.testing import CliRunner
from fastapi import FastAPI
from fastapi.testclient import TestClient

from rota import Explanation, LogLine, Progress, Rota, Step, Waiting, current_job
from rota.cli.commands.jobs.list import jobs
from rota.model import AttemptRow


@pytest.fixture
def handles(jobs_db):
    with Rota(f"sqlite:///{jobs_db}", job_logs="all") as app:

        @app.task(name="load", max_attempts=1)
        def load(rows: int):
            current_job().step("count", int, rows)
            current_job().progress(3, rows)
            print("half way")
            raise ValueError("bad row")

        failed = load.enqueue(4)
        app.drain()
        yield app, failed.refresh(), load.using(after=load.enqueue(5)).enqueue(6)


def returning(value):
    return lambda: {"value": value}


@pytest.mark.parametrize("annotated", ["not", "loosely", "exactly"])
@pytest.mark.slow(unless="not")
def test_a_route_returns_what_a_handle_returns(handles, annotated):
    _, failed, follower = handles
    values = {
        "progress": (failed.progress, Progress | None, '"done":3'),
        "waiting": (follower.waiting, Waiting | None, '"open":1'),
        "explain": (follower.explain(), Explanation, '"open":1'),
        "attempts": (failed.attempts(), list[AttemptRow], '"message":"bad row"'),
        "steps": (failed.steps(), list[Step], '"value":4'),
        "logs": (failed.logs(), list[LogLine], '"text":"half way"'),
        "job": (failed.to_dict(), dict[str, Any], '"kwargs":{"rows":4}'),
    }
    web = FastAPI()
    for name, (value, kind, _) in values.items():
        model = {"not": None, "loosely": dict[str, Any], "exactly": dict[str, kind]}[annotated]
        web.get(f"/{name}", response_model=model)(returning(value))
    with TestClient(web) as client, flask.Flask(__name__).app_context():
        for name, (value, _, expected) in values.items():
            assert expected in client.get(f"/{name}").text
            assert expected in flask.jsonify(value).get_data(as_text=True)
        assert client.get("/openapi.json").status_code == 200


def test_a_job_has_the_json_form_of_the_command(handles):
    app, failed, _ = handles
    listed = CliRunner().invoke(jobs, ["--url", app.url, "--status", "failed", "--json"], catch_exceptions=False)
    assert json.loads(listed.stdout)["jobs"] == [failed.to_dict()]
