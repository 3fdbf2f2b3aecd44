"""The `password` option is a function that is called for each new connection."""

from __future__ import annotations

import sys
import traceback
from collections.abc import Iterator
from pathlib import Path

import pytest

from rota import Rota
from rota.errors import ConfigError, StoreUnavailable
from support import warm
from support.passwords import Rotate, guarded_url

SECRET = "s3cret"
TASKS = """
from pathlib import Path
from rota import Rota

app = Rota({url!r}, password=lambda: Path("password").read_text())

@app.task(isolated=True, keep_result=True)
def count() -> int:
    return len(app.jobs())
"""


@pytest.fixture(scope="module", params=["postgres", "redis"])
def guarded(request: pytest.FixtureRequest) -> Iterator[tuple[str, Rotate]]:
    with guarded_url(request.param) as found:
        yield found


@pytest.mark.slow(unless="redis")
def test_each_new_connection_gets_the_current_password(guarded: tuple[str, Rotate]) -> None:
    url, rotate = guarded
    passwords: list[str] = []
    with Rota(url, password=lambda: passwords[-1]) as app:
        for password in ("first", "sécond @/"):
            rotate(password)
            passwords.append(password)
            app.delete(app.send("shop.greet").id)
        assert app.jobs() == []


def _raises() -> str:
    raise RuntimeError(f"the token {SECRET} has expired")


@pytest.mark.parametrize(
    ("function", "message"),
    [
        (lambda: SECRET, "password"),
        (_raises, "raised RuntimeError at .*test_password_function.py"),
        (SECRET.encode, "of type bytes"),
        (lambda: f"{SECRET}\ud800", "lone surrogate"),
    ],
)
def test_errors_do_not_show_the_password(guarded: tuple[str, Rotate], function: object, message: str) -> None:
    url, rotate = guarded
    rotate("another")
    with Rota(url, password=function) as app, pytest.raises(StoreUnavailable, match=message) as raised:
        app.jobs()
    assert SECRET not in "".join(traceback.format_exception(raised.value))


def test_a_string_is_refused_without_being_shown(guarded: tuple[str, Rotate]) -> None:
    with pytest.raises(ConfigError, match="put a fixed password in the URL") as raised:
        Rota(guarded[0], password=SECRET).jobs()
    assert SECRET not in str(raised.value)


@pytest.mark.slow
@pytest.mark.full(unless="postgres")
def test_supervised_workers_and_isolated_processes_follow_a_rotation(guarded: tuple[str, Rotate], tmp_path: Path) -> None:
    url, rotate = guarded
    (tmp_path / "shop.py").write_text(TASKS.format(url=url))
    file, log = tmp_path / "password", tmp_path / "log"
    file.write_text(SECRET)
    rotate(SECRET)
    command = [sys.executable, "-m", "rota", "worker", "--app=shop:app", "--processes=1", "--log-level=debug", "--poll=0.2"]
    with (
        log.open("w") as out,
        warm.Popen(command, cwd=tmp_path, stderr=out) as worker,
        Rota(url, password=file.read_text) as app,
    ):
        try:
            assert app.send("shop.count").wait(60).result() == 1
            file.write_text(f"new-{SECRET}")
            rotate(f"new-{SECRET}")
            assert app.send("shop.count").wait(60).result() == 2
        finally:
            worker.terminate()
        for job in app.jobs():
            app.delete(job.id)
    assert SECRET not in log.read_text()
