"""Importing Rota to enqueue is cheap: no event loop, no driver, nothing of the command line."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

HEAVY = {
    "asyncio",
    "click",
    "importlib.metadata",
    "importlib.resources",
    "multiprocessing",
    "psycopg",
    "psycopg_pool",
    "rich",
    "sqlite3",
    "ssl",
    "subprocess",
    "unicodedata",
    "unittest",
}

MODULES = """
import json, sys
{code}
print(json.dumps(sorted(sys.modules)))
"""


def python(code: str) -> str:
    return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout


def loaded(code: str) -> set[str]:
    return set(json.loads(python(MODULES.format(code=code))))


@pytest.mark.slow
def test_importing_loads_nothing_heavy() -> None:
    assert loaded("import rota") & HEAVY == loaded("") & HEAVY


@pytest.mark.slow
def test_declaring_tasks_loads_nothing_heavy_either() -> None:
    code = """
from rota import Rota, retries
app = Rota("postgresql://nowhere.invalid/jobs")

@app.task(queue="mail", retry=retries.Fixed(5), timeout=60)
def plain(number: int) -> None: ...

@app.task(isolated=False, keep_result=True)
async def coroutine(number: int) -> None: ...

plain.using(delay=5, key="k")
app.close()
"""
    assert loaded(code) & HEAVY == loaded("") & HEAVY


@pytest.mark.slow
def test_enqueueing_on_sqlite_loads_no_event_loop() -> None:
    code = "from rota import Rota; app = Rota('memory://'); app.send('t', 1); app.close()"
    assert loaded(code) & {"asyncio", "psycopg", "click", "rich"} == set()


def test_enqueueing_on_sqlite_loads_neither_hashlib_nor_secrets(tmp_path: Path) -> None:
    """Both load OpenSSL, which takes megabytes."""
    url = f"sqlite:///{tmp_path}/jobs.db"
    code = f"""
from rota import Rota
app = Rota({url!r})

@app.task(name="notify")
def notify(times: int) -> None: ...

notify.enqueue(1)
notify.using(delay=5, key="k").enqueue(2)
app.send("notify", 3)
app.close()
"""
    modules = loaded(code)
    assert "rota.stores.sqlite" in modules
    assert modules & {"hashlib", "secrets"} == set()


@pytest.mark.slow
def test_a_worker_imports_only_what_it_needs_to_run_jobs(tmp_path: Path) -> None:
    url = f"sqlite:///{tmp_path}/jobs.db"
    python(f"from rota import Rota; app = Rota({url!r}); app.send('notify'); app.close()")
    code = f"""
from threading import Event
from rota import Rota
from rota.worker import Worker

app = Rota({url!r})
notified = Event()

@app.task(name="notify")
def notify() -> None:
    notified.set()

worker = Worker(app)
worker.start()
assert notified.wait(20)
worker.stop()
app.close()
"""
    there = loaded(code)
    assert there & (HEAVY - {"sqlite3", "subprocess"}) == loaded("") & HEAVY  # psutil imports subprocess
