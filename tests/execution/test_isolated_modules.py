"""An isolated task's process finds the task in its module, and its worker logs the task's error."""

import pickle
from importlib import import_module

import pytest

from support.patience import PATIENCE
from support.workers import working

pytestmark = pytest.mark.slow

SOURCE = """
import functools
from rota import Rota

app = Rota()
settings = type("Lazy", (), {"__class__": property(lambda _: 1 / 0)})()

def audited(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        print(settings, args)
        return function(*args, **kwargs)
    return wrapper

@app.task(isolated=True, max_attempts=1)
@audited
def call(order):
    raise ValueError("refused")
"""


def test_lazy_globals_stay_unevaluated_and_the_logged_error_can_be_pickled(tmp_path, monkeypatch, caplog):
    monkeypatch.setenv("ROTA_URL", f"sqlite:///{tmp_path}/jobs.db")
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "lazy_globals.py").write_text(SOURCE)
    tasks = import_module("lazy_globals")
    with tasks.app as app, working(app):
        assert tasks.call.enqueue(1).wait(PATIENCE).reason == "refused"
    [record] = [each for each in caplog.records if each.exc_info]
    kind, error = pickle.loads(pickle.dumps(record.exc_info[:2]))
    assert (kind.__name__, str(error)) == ("ValueError", "refused")
