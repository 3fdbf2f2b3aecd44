"""A task declares its sequence, so that no caller can forget it."""

import pytest
from click.testing import CliRunner

from rota import Abandon, ArgumentsError, ConfigError, Rota, current_job
from rota.admin.arguments import edited_job
from rota.cli.group import rota
from rota.errors import MoveRefused


@pytest.fixture
def app(store_url):
    with Rota(store_url) as app:
        yield app


@pytest.fixture
def deliver(app):
    @app.task(name="deliver", sequence=lambda endpoint: endpoint, halt=True)
    def deliver(endpoint: str | int | None, event: str = "") -> None:
        if event == "bad":
            raise Abandon("refused")

    return deliver


def order(job):
    return job.row.sequence, job.row.halt


def test_a_failure_halts_only_the_jobs_of_its_own_sequence(app, deliver):
    jobs = deliver.enqueue_many([("a", "bad"), ("a",), ("b",)])
    app.drain()
    assert [job.refresh().status for job in jobs] == ["failed", "scheduled", "succeeded"]


@pytest.mark.parametrize(
    ("options", "endpoint", "expected"),
    [
        ({}, 7, ("7", True)),
        ({}, None, (None, False)),
        ({"sequence": "other"}, "a", ("other", True)),
        ({"halt": False}, "a", ("a", False)),
        ({"sequence": False}, "a", (None, False)),
    ],
)
def test_a_call_gets_the_declared_sequence_unless_it_passes_its_own(app, deliver, options, endpoint, expected):
    assert [order(task.using(**options).enqueue(endpoint)) for task in (deliver, app.named("deliver"))] == [expected] * 2


@pytest.mark.all_stores
def test_a_sender_without_the_code_must_pass_a_computed_sequence(app, deliver, store_url):
    app.task(name="audit", sequence="log")(lambda: None)
    app.declare()
    with Rota(store_url) as sender:
        with pytest.raises(ConfigError, match=r"computes its sequence .* using\(sequence=…\)"):
            sender.send("deliver", "a")
        assert order(sender.send("audit")) == ("log", False)
    assert CliRunner().invoke(rota, ["send", "deliver", "a", "--sequence", "a", "--url", store_url]).exit_code == 0
    assert [order(job) for job in app.jobs(task="deliver")] == [("a", True)]


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"sequence": "endpoint"}, "one sequence for all its jobs"),
        ({"sequence": "to:{endpoint}"}, "is no template"),
        ({"sequence": lambda url: url}, "not an argument"),
        ({"halt": True}, "pass a sequence with it"),
        ({"sequence": "s", "key": "k", "replace": True}, "a debounced job cannot wait"),
    ],
)
def test_a_mistaken_declaration_is_refused(app, options, words):
    with pytest.raises(ConfigError, match=words):
        app.task(name="deliver", **options)(lambda endpoint: None)


def test_an_invalid_name_is_refused(deliver):
    with pytest.raises(ArgumentsError, match="returned an invalid sequence"):
        deliver.enqueue("")


def test_a_schedule_and_a_gather_must_switch_the_sequence_off(app, deliver):
    with pytest.raises(ConfigError, match=r"using\(sequence=False\)"):
        deliver.save_schedule("@daily", "a")
    deliver.using(sequence=False).save_schedule("@daily", "a")

    @app.task(max_attempts=1)
    def fan_out(sequence: bool | None) -> None:
        current_job().gather("all", deliver.using(sequence=sequence), [("a",)])

    refused, accepted = fan_out.enqueue(None), fan_out.enqueue(False)
    app.drain()
    assert ("using(sequence=False)" in refused.refresh().reason, accepted.refresh().status) == (True, "succeeded")


def test_an_edit_cannot_move_a_job_out_of_its_declared_sequence(app, deliver, store_url):
    job = deliver.enqueue("a", "bad")
    app.drain()
    app.declare()
    row = job.refresh().row
    assert edited_job(app, row, app._core.redactor(), {"event": "good"}).sequence == "a"
    with pytest.raises(MoveRefused, match="another sequence"):
        edited_job(app, row, app._core.redactor(), {"endpoint": "b"})
    with Rota(store_url) as operator, pytest.raises(MoveRefused, match="needs the task's code"):
        edited_job(operator, row, operator._core.redactor(), {"endpoint": "b"})
