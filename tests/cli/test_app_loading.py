"""Loading the app: every way to name one, and the one-line error when it is not found."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cli.conftest import environment, run
from rota.cli.loader.errors import AppLoadError, AppNotFound
from rota.cli.loader.find_app import find_app

pytestmark = pytest.mark.slow

TASKS = """
from rota import Rota
app = Rota("memory://")
other = Rota("memory://")
number = 3
class Thing: pass
settings = type("Lazy", (), {"__class__": property(lambda _: 1 / 0)})()
@app.task
def greet(): ...
def make(): return Rota("memory://")
def make_five(): return 5
def make_of(x): return app
def make_broken(): raise ValueError("in the factory")
async def amake(): return app
"""


@pytest.fixture
def app_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A directory with modules, packages and files. What is imported from it is forgotten afterwards."""
    for file in ("fnd_shop/tasks.py", "src/fnd_inner/tasks.py", "fnd_space/tasks.py", "fnd_pack/sub/tasks.py", "fnd_single.py"):
        (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / file).write_text(TASKS)
    for package in ("fnd_shop", "src/fnd_inner", "fnd_pack", "fnd_pack/sub"):
        (tmp_path / package / "__init__.py").touch()
    (tmp_path / "fnd-dash.py").write_text(TASKS)
    (tmp_path / "queue.py").write_text(TASKS)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    before = set(sys.modules)
    yield tmp_path
    for name in set(sys.modules) - before:
        if name.startswith("fnd_"):
            del sys.modules[name]


@pytest.mark.parametrize(
    ("spec", "module"),
    [
        ("fnd_shop.tasks:app", "fnd_shop.tasks"),
        ("fnd_shop.tasks", "fnd_shop.tasks"),
        ("fnd_shop.tasks.app", "fnd_shop.tasks"),
        ("fnd_shop.tasks:", "fnd_shop.tasks"),
        (" fnd_shop.tasks:app ", "fnd_shop.tasks"),
        ("fnd_shop/tasks.py", "fnd_shop.tasks"),
        ("fnd_shop/tasks.py:app", "fnd_shop.tasks"),
        ("fnd_shop/tasks.py/", "fnd_shop.tasks"),
        ("fnd_shop/tasks", "fnd_shop.tasks"),
        ("./fnd_shop/tasks.py", "fnd_shop.tasks"),
        (".\\fnd_shop\\tasks.py", "fnd_shop.tasks"),
        ("fnd_pack/sub/tasks.py", "fnd_pack.sub.tasks"),
        ("fnd_space/tasks.py", "fnd_space.tasks"),
        ("src/fnd_inner/tasks.py", "fnd_inner.tasks"),
        ("fnd_single", "fnd_single"),
        ("fnd_single.py:app", "fnd_single"),
    ],
)
def test_the_app_is_found_and_its_tasks_are_named_as_elsewhere(app_dir: Path, spec: str, module: str) -> None:
    assert list(find_app(spec, app_dir).tasks) == [f"{module}.greet"]


def test_an_app_is_found_by_its_absolute_path(app_dir: Path) -> None:
    assert find_app(str(app_dir / "fnd_single.py"), Path("/")).tasks


def test_an_app_is_found_under_another_attribute_name(app_dir: Path) -> None:
    assert find_app("fnd_shop.tasks:other", app_dir) is sys.modules["fnd_shop.tasks"].other


def test_a_factory_is_called(app_dir: Path) -> None:
    made = find_app("fnd_shop.tasks:make", app_dir)
    assert made is not sys.modules["fnd_shop.tasks"].app


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ("", "--app is empty"),
        ("   ", "--app is empty"),
        (":app", "names no module before the colon"),
        (
            "fnd_shop.tasks:ap",
            "has no attribute 'ap'; the Rota apps in fnd_shop.tasks: fnd_shop.tasks:app, fnd_shop.tasks:other",
        ),
        ("fnd_shop.tasks:number", "'number' is of type int, not a Rota app; the Rota apps in"),
        ("fnd_shop.tasks:Thing", "is the class Thing"),
        ("fnd_shop.tasks:Rota", "is the class Rota"),
        ("fnd_shop.tasks:greet", "of type Task"),
        ("fnd_shop.tasks:make_five", "make_five() returned an object of type int"),
        ("fnd_shop.tasks:make_of", "cannot be called without arguments"),
        ("fnd_shop.tasks:amake", "of type coroutine"),
        ("fnd_shop", "no top-level Rota app; its modules: fnd_shop.tasks"),
        ("fnd_shop/", "no top-level Rota app"),
        ("fnd_shop.nope", "fnd_shop has no attribute 'nope'"),
        ("fnd_nope.tasks:app", "there is no module 'fnd_nope' in {app_dir}"),
        ("fnd_inner.tasks:app", "src/ has one: pass --app-dir src"),
        (".", "is a directory without __init__.py"),
        ("fnd_nope/x.py", "there is no file {app_dir}/fnd_nope/x.py"),
        ("fnd-dash.py", "'fnd-dash' is not a valid module name"),
        ("fnd-dash:app", "'fnd-dash' is not a valid module name"),
        ("fnd_shop.tasks:app:more", "is not a valid module name"),
        ("queue.py", "the name 'queue' is taken by"),
    ],
)
def test_an_app_that_is_not_found_is_reported_in_one_line(app_dir: Path, spec: str, message: str) -> None:
    with pytest.raises(AppNotFound) as caught:
        find_app(spec, app_dir)
    assert message.format(app_dir=app_dir) in caught.value.message
    assert "\n" not in caught.value.message
    assert caught.value.exit_code == 2


@pytest.mark.parametrize(
    ("source", "shown"),
    [
        ("x = (\n", "SyntaxError"),
        ("import fnd_missing_dependency\n", "No module named 'fnd_missing_dependency'"),
        ("from fnd_shop.nope import x\n", "No module named 'fnd_shop.nope'"),
        ("1 / 0\n", "ZeroDivisionError"),
    ],
)
def test_an_error_in_the_apps_code_shows_where_in_that_code(
    app_dir: Path, capsys: pytest.CaptureFixture[str], source: str, shown: str
) -> None:
    (app_dir / "fnd_bad.py").write_text(source)
    with pytest.raises(AppLoadError, match="see above") as caught:
        find_app("fnd_bad:app", app_dir)
    stderr = capsys.readouterr().err
    assert shown in stderr
    assert "fnd_bad.py" in stderr
    assert "rota/cli" not in stderr
    assert caught.value.exit_code == 1


def test_a_module_that_calls_sys_exit_is_reported(app_dir: Path) -> None:
    (app_dir / "fnd_exits.py").write_text("import sys\nsys.exit(3)\n")
    with pytest.raises(AppLoadError, match=r"called sys\.exit\(3\)"):
        find_app("fnd_exits:app", app_dir)


def test_a_broken_factory_shows_its_traceback(app_dir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(AppLoadError, match="make_broken\\(\\) failed"):
        find_app("fnd_shop.tasks:make_broken", app_dir)
    assert "in the factory" in capsys.readouterr().err


def test_a_worker_of_a_module_that_cannot_be_imported_does_not_start(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text("import a_dependency_that_is_missing\n")
    ended = run("worker", "--app", "shop:app", cwd=tmp_path)
    assert ended.returncode == 1
    assert "a_dependency_that_is_missing" in ended.stderr
    assert 'shop.py", line 1' in ended.stderr


def test_a_missing_app_exits_with_status_2_and_one_line(tmp_path: Path) -> None:
    ended = run("worker", "--app", "nowhere:app", cwd=tmp_path)
    assert ended.returncode == 2
    assert ended.stderr.count("\n") == 1
    assert str(tmp_path) in ended.stderr


def test_the_app_is_named_by_option_or_variable_before_or_after_the_command(app_dir: Path) -> None:
    (app_dir / "queue.py").unlink()  # `python -m` would take it for Python's own
    for args, env in (
        (("stats", "--app", "fnd_single:app"), {}),
        (("--app", "fnd_single:app", "stats"), {}),
        (("stats",), {"ROTA_APP": "fnd_single:app"}),
        (("stats", "--app", "fnd_single:app"), {"ROTA_APP": "nowhere:app"}),
        (("stats", "--url", "memory://"), {"ROTA_APP": "nowhere:app"}),
        (("stats", "--app", "fnd_inner.tasks:app", "--app-dir", "src"), {}),
    ):
        ended = run(*args, cwd=app_dir, env=environment(**env))
        assert (ended.returncode, ended.stderr) == (0, "")


def test_a_url_instead_of_an_app_is_refused_without_its_password(tmp_path: Path) -> None:
    ended = run("check", "--app", "postgresql://me:s3cret@db/shop", cwd=tmp_path)
    assert (ended.returncode, "--url" in ended.stderr, "s3cret" in ended.stderr) == (2, True, False)


def test_a_worker_names_an_app_module_that_is_imported_twice(tmp_path: Path) -> None:
    (package := tmp_path / "src" / "shop").mkdir(parents=True)
    (package / "__init__.py").touch()
    (package / "jobs.py").write_text("from rota import Rota\napp = Rota('sqlite:///jobs.db')\napp.include('shop')")
    (package / "tasks.py").write_text("from shop.jobs import app\n@app.task\ndef greet(): ...")
    env = environment(PYTHONPATH=str(package.parent))
    wrong = run("worker", "--burst", "--app", "src.shop.jobs:app", cwd=tmp_path, env=env)
    assert "lacks the task shop.tasks.greet: pass --app shop.jobs:app" in wrong.stderr
    assert "imported both" not in run("worker", "--burst", "--app", "shop.jobs:app", cwd=tmp_path, env=env).stderr
