"""Celery applications on real workers. Each case runs a file of `project/` in an environment with Celery."""

import os
import re
import shlex
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest

from celery_backend import environments
from rota import Rota
from support.redis_servers import serving
from support.stores import fresh_url, only_full, ready_database
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

HERE = Path(__file__).parent
GUIDE = environments.ROOT / "docs" / "integrations" / "celery.md"
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("CELERY", "DJANGO", "PYTEST"))}


def run(folder, *command, **variables):
    done = subprocess.run(command, cwd=folder, env=ENVIRONMENT | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def run_tests(version, file, url, folder, *options, packages=environments.PACKAGES, **variables):
    shutil.copytree(HERE / "project", folder, dirs_exist_ok=True)
    # With Rota's plugin, pytest would rewrite the asserts of the whole package.
    options = ("-q", "-x", "--tb=short", "--disable-plugin-autoload", *options)
    run(folder, environments.python(version, packages), "-m", "pytest", file, *options, SHOP_STORE=url, **variables)


@pytest.mark.parametrize("version", [only_full("5.5"), "5.7"])
def test_celerys_own_command_starts_rotas_worker(version, tmp_path):
    run_tests(version, "processes.py", f"sqlite:///{tmp_path}/jobs.db", tmp_path)


@pytest.mark.parametrize("kind", ["postgres", only_full("redis")])
def test_a_django_project_passes_its_tests(kind, request, tmp_path):
    with ready_database(kind, request, tmp_path) as url:
        run_tests("5.7", "with_django.py", url, tmp_path)


def test_canvases_outlast_a_full_redis(tmp_path):
    with serving(listen="tcp", appendonly="no") as redis:
        run_tests("5.7", "full_store.py", redis.url(), tmp_path)


def test_a_url_with_several_hosts_is_shown_without_its_password(tmp_path):
    url = "rota+redis+cluster://me:secret@127.0.0.1:1,127.0.0.1:2"
    app = f"import celery, rota.celery; app = celery.Celery(broker={url!r}, backend={url!r})"
    shown = run(tmp_path, environments.python("5.7"), "-c", f"{app}; print(app.connection().as_uri(), app.backend.as_uri())")
    assert shown.split() == [url.replace(":secret", ""), url.replace(":secret", "").removeprefix("rota+")]


def test_celerys_command_line_and_result_backend_need_no_import(tmp_path):
    python = environments.python("5.7")
    url = f"sqlite:///{tmp_path}/jobs.db"
    (tmp_path / "shop.py").write_text(
        f"import celery\napp = celery.Celery(broker='rota+{url}', backend='rota+{url}')\n"
        "@app.task(name='add')\ndef add(a, b):\n    return a + b"
    )
    celery = (python, "-m", "celery", "-A", "shop")
    assert run(tmp_path, *celery, "rota", "check").startswith("Nothing")
    sent = run(tmp_path, *celery, "call", "add", "--args", "[1, 2]").strip()
    with working(tmp_path, [*celery, "worker", "-c", "1"]):
        assert run(tmp_path, python, "-c", f"import shop; print(shop.app.AsyncResult({sent!r}).get(300))") == "3\n"


@pytest.mark.full
def test_the_guide_moves_an_application_over_and_back(request, tmp_path):
    programs = environments.python("5.7").parent
    page = GUIDE.read_text("utf-8")
    with serving(listen="tcp") as redis, fresh_url("postgres", request, tmp_path) as url, Rota(url) as store:
        page = page.replace("redis://localhost:6379/0", redis.url()).replace("postgresql://localhost/shop", url)
        commands = [
            shlex.split(line)
            for line in re.findall(r"^\$ (.*)", page, re.MULTILINE)
            if "flower" not in line and "src.cli" not in line
        ]
        check, move_over, rotas_worker, move_back, celerys_worker = ([programs / name, *rest] for name, *rest in commands)
        before = (
            f"import celery\napp = celery.Celery(broker={redis.url()!r})\n"
            "@app.task\ndef touch(name):\n    with open(name, 'a') as file:\n        file.write('x')\n"
        )

        def send(*calls):
            run(tmp_path, programs / "python", "-B", "-c", "from shop import touch\n" + "\n".join(calls))

        (tmp_path / "shop.py").write_text(before)
        send("touch.delay('a')", "touch.apply_async(['b'], queue='mail', compression='zlib')")
        send("touch.apply_async(['later'], countdown=3600)")
        run(tmp_path, *check)
        (tmp_path / "shop.py").write_text(before + re.findall(r"```python\n(.*?)```", page, re.DOTALL)[0])
        assert run(tmp_path, *move_over) == "2 moved to celery\n1 moved to mail\n"
        with working(tmp_path, rotas_worker):
            eventually(lambda: len(store.jobs(status="succeeded")) == 2, 300)
        assert len(store.jobs(status="scheduled")) == 1

        send("touch.apply_async(['c'], queue='mail', compression='zlib')", "touch.delay('revoked').revoke()")
        assert run(tmp_path, *move_back) == "1 moved to celery\n1 moved to mail\n"
        assert not store.jobs(status=["queued", "scheduled"])
        (tmp_path / "shop.py").write_text(before)
        with working(tmp_path, celerys_worker):
            eventually((tmp_path / "c").exists, 300)
    files = (tmp_path / name for name in ("a", "b", "c", "later", "revoked"))
    assert {file.name: file.read_text() for file in files if file.exists()} == {"a": "x", "b": "x", "c": "x"}


@contextmanager
def working(folder, command):
    with subprocess.Popen(command, cwd=folder, env=ENVIRONMENT) as worker:
        try:
            yield
            worker.terminate()
            assert worker.wait(120) == 0
        finally:
            worker.kill()
