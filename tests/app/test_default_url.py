"""An unset URL variable is refused instead of defaulting to a local file, and every worker logs the path of its file."""

import logging

import pytest

from rota import ConfigError, Rota
from rota.testing import fresh_store
from support.patience import PATIENCE
from support.workers import working


@pytest.fixture(autouse=True)
def empty_directory(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ROTA_URL", raising=False)


@pytest.mark.parametrize(
    ("create", "variable", "cause"),
    [
        (lambda: Rota(None), None, "the app's URL is None"),
        (lambda: Rota(url=None, history=False), None, "the app's URL is None"),
        (Rota, "", "ROTA_URL is empty"),
        (lambda: Rota(f"sqlite:///{None}"), None, "the app's URL has None for a file name"),
    ],
)
def test_a_missing_url_is_refused_at_each_use(create, variable, cause, monkeypatch, tmp_path):
    if variable is not None:
        monkeypatch.setenv("ROTA_URL", variable)
    with create() as app:
        for use in (app.migrate, lambda: app.send("task")):
            with pytest.raises(ConfigError, match=f"^{cause}: set the environment variable"):
                use()
    assert list(tmp_path.iterdir()) == []


def test_an_omitted_url_or_one_supplied_later_is_accepted(monkeypatch, caplog):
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
