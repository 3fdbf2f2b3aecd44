"""An error in the app or the options is reported once at startup, with the exit status of an unsupervised worker."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

import psycopg
import pytest

from rota import Rota, State
from support.postgres_servers import PostgresServer
from worker.supervisor.conftest import Launcher

pytestmark = pytest.mark.slow

PATIENT_ROTA = """
from rota.cli import main
from rota.worker.supervisor import supervisor

supervisor.FIRST_PROCESS_WAIT = 600
main()
"""


@pytest.fixture
def patient_rota(tmp_path: Path) -> str:
    """The name of a module that runs the command line, and starts no second process however slowly the first loads."""
    (tmp_path / "patient_rota.py").write_text(PATIENT_ROTA)
    return "patient_rota"


def test_an_app_that_cannot_be_imported_ends_the_start_with_its_traceback(
    launcher: Launcher, tmp_path: Path, patient_rota: str
) -> None:
    (tmp_path / "broken.py").write_text("import no_such_dependency\n")
    parent = launcher.start("--processes", "3", app="broken:app", module=patient_rota)
    assert parent.wait() == 1
    assert parent.log.count("ModuleNotFoundError: No module named 'no_such_dependency'") == 1
    assert "exited with status 1 during startup: the supervisor exits" in parent.log


@pytest.mark.parametrize("named", ["no_such_module:app", ".\\\\workers.py", "shop:nothing", "shop:SHOP_URL", ""])
@pytest.mark.full(unless="no_such|nothing")
def test_a_missing_app_is_a_usage_error(launcher: Launcher, named: str, patient_rota: str) -> None:
    parent = launcher.start("--processes", "2", app=named, module=patient_rota)
    assert parent.wait() == 2
    assert "Traceback" not in parent.log
    assert parent.log.count("rota: --app") == 1


@pytest.mark.parametrize(
    ("options", "status", "message"),
    [
        (("--processes", "0"), 2, "--processes"),
        (("--max-memory", "much"), 2, "is not a memory size"),
        (("--max-jobs", "0"), 2, "--max-jobs"),
        (("--processes", "1", "--lease", "60s", "--wedged-after", "5s"), 2, "--wedged-after must not be shorter than --lease"),
        (("--reload", "--reload-dir", "nowhere"), 2, "--reload-dir"),
        (("--processes", "2", "--queues", ","), 1, "queues=[]"),
    ],
)
def test_an_invalid_setting_is_reported_in_one_line(
    launcher: Launcher, options: tuple[str, ...], status: int, message: str, patient_rota: str
) -> None:
    parent = launcher.start(*options, module=patient_rota)
    assert parent.wait() == status
    assert parent.log.count(message) == 1
    assert "Traceback" not in parent.log


def test_a_supervisor_works_with_closed_standard_streams(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "2", before=("sh", "-c", 'exec "$@" 0<&- 1>&- 2>&-', "sh"))
    launcher.working(2)
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    assert parent.stopped() == 0


@pytest.mark.full
def test_processes_that_start_on_a_full_server_wait_for_it(tmp_path: Path) -> None:
    server = PostgresServer(max_connections="24")
    try:
        server.start()
        with Rota(server.url(application_name="test")) as app, ExitStack() as others:
            app.store.open()
            launcher = Launcher(tmp_path, server.url(), app)
            others.callback(launcher.close)
            with ExitStack() as crowd:
                with pytest.raises(psycopg.OperationalError):
                    while True:
                        crowd.enter_context(server.connect())
                parent = launcher.start("--processes", "4", "--concurrency", "20")
                parent.wait_for_log("the store is unavailable", times=8)
                children = [process.pid for process in parent.processes()]
            assert sorted(launcher.working(4)) == sorted(children)
            assert sum(" rota: " in activity for activity in server.backends().values()) <= 20
            assert parent.stopped() == 0
    finally:
        server.close()


def test_children_use_the_supervisors_app_directory(launcher: Launcher, app: Rota, tmp_path: Path) -> None:
    package = tmp_path / "src" / "stall"
    package.mkdir(parents=True)
    (package / "__init__.py").touch()
    (package / "tasks.py").write_text((tmp_path / "shop.py").read_text())
    job = app.named("quick").enqueue()
    parent = launcher.start("--processes", "2", "--app-dir", "src", app="stall.tasks:app")
    assert job.wait(60).status is State.SUCCEEDED
    assert parent.stopped() == 0
