"""Task names in scripts and modules, and suggestions for unknown ones."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from rota import Rota
from support.workers import eventually, working

SCRIPT = "from rota import Rota\napp = Rota('memory://')\n@app.task\ndef f(): ...\n@app.task\ndef g(): ...\nprint(f.name)\n"


def python(folder: Path, *args: str) -> tuple[str, str]:
    done = subprocess.run([sys.executable, *args], cwd=folder, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout, done.stderr


@pytest.mark.slow
def test_a_script_in_a_package_warns_once_and_the_advice_works(tmp_path: Path) -> None:
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/__init__.py").touch()
    (tmp_path / "shop/app.py").write_text(SCRIPT)
    name, warning = python(tmp_path, "shop/app.py")
    assert (name, warning.count("python -m shop.app")) == ("app.f\n", 1)
    assert python(tmp_path, "-m", "shop.app") == ("shop.app.f\n", "")


@pytest.mark.slow
def test_a_process_that_a_script_spawns_has_the_same_names(tmp_path: Path) -> None:
    spawn = "import multiprocessing\nif __name__ == '__main__':\n    multiprocessing.get_context('spawn').Process().start()\n"
    (tmp_path / "app.py").write_text(SCRIPT + spawn)
    assert python(tmp_path, "app.py") == ("app.f\napp.f\n", "")


@pytest.mark.slow
def test_a_script_may_also_be_imported_by_its_app(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text("from rota import Rota\napp = Rota('memory://')\nimport tasks\n")
    (tmp_path / "tasks.py").write_text(
        "from shop import app\n@app.task\ndef f(): print('ran')\nf.schedule('0 3 1 1 *')\n"
        "if __name__ == '__main__':\n    f.enqueue()\n    app.drain()\n    print(*app.tasks)\n"
    )
    assert python(tmp_path, "tasks.py") == ("ran\ntasks.f\n", "")


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("tasks.send_receipt", "; did you mean shop.tasks.send_receipt?"),
        ("shop.tasks:send_reciept", "; did you mean shop.tasks.send_receipt?"),
        ("shop.tasks.refund", ""),
    ],
)
def test_an_unknown_name_gets_a_suggestion(memory: Rota, name: str, hint: str) -> None:
    memory.task(name="shop.tasks.send_receipt")(lambda: None)
    inline = memory.send(name)
    memory.run_one()
    job = memory.send(name)
    with working(memory):
        assert eventually(lambda: job.refresh().reason) == f"no performer is named {name}{hint}"
    assert inline.attempts()[0].failure.message == f"no performer is named {name}{hint}"  # type: ignore[union-attr]


def test_a_worker_logs_the_remedy_for_an_unknown_task_once(memory: Rota, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "rota")
    jobs = [memory.send("more.export") for _ in range(2)]
    with working(memory):
        eventually(lambda: all(job.refresh().reason for job in jobs))
    assert caplog.text.count("'more.export': deploy its code and have the worker import its module") == 1
