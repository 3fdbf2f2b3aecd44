"""A program that lands on a local file because a variable is unset is told so, and every worker names its file."""

import logging

import pytest

from rota import Rota
from rota.testing import fresh_store
from support.patience import PATIENCE
from support.workers import working


@pytest.fixture(autouse=True)
def elsewhere(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ROTA_URL", raising=False)


@pytest.mark.parametrize(
    ("create", "variable", "cause", "file"),
    [
        (lambda: Rota(None), None, "the app's URL is None", "rota.db"),
        (lambda: Rota(url=None, history=False), None, "the app's URL is None", "rota.db"),
        (Rota, "", "ROTA_URL is empty", "rota.db"),
        (lambda: Rota(f"sqlite:///{None}"), None, "the app's URL has None for a file name", "None"),
    ],
)
def test_a_missing_url_warns_once_and_names_the_file(create, variable, cause, file, monkeypatch, tmp_path, caplog):
    if variable is not None:
        monkeypatch.setenv("ROTA_URL", variable)
    with create() as app:
        app.migrate()
        assert len(caplog.messages) == 1
        assert app.send("task").refresh().status == "queued"
    [message] = caplog.messages
    assert message.startswith(f"{cause}, so Rota uses the local file sqlite:///{tmp_path / file},")


def test_correct_programs_get_no_warning(monkeypatch, caplog):
    with Rota() as bare:
        bare.send("task")
    with Rota(None) as configured_later:
        configured_later.url = "memory://"
        configured_later.send("task")
    with Rota(None) as tested, fresh_store(tested):
        tested.send("task")
    with Rota(None, eager=True) as eager:
        eager.task(name="task")(lambda: None).enqueue()
    monkeypatch.setenv("ROTA_URL", "memory://")
    with Rota(None) as from_variable:
        from_variable.send("task")
    assert caplog.messages == []


@pytest.mark.slow
def test_the_first_line_of_a_worker_has_the_absolute_path_of_its_file(monkeypatch, tmp_path, caplog):
    caplog.set_level(logging.INFO, "rota")
    with Rota("sqlite:///jobs.db?timeout=20") as app:
        job = app.task(name="task")(lambda: None).enqueue()
        monkeypatch.chdir(tmp_path.parent)
        with working(app):
            job.wait(PATIENCE)
    assert f" on sqlite:///{tmp_path / 'jobs.db'} serves all queues" in caplog.messages[0]
