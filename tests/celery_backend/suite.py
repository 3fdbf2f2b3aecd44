"""Runs Celery's integration suite, unchanged, on Rota, and on Valkey with Celery's own worker as the control.

Other arguments select tests as pytest's do: `t/integration/test_inspect.py`, `-k chord`.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from itertools import groupby
from pathlib import Path

from celery_backend import environments
from support.postgres_servers import PostgresServer
from support.redis_servers import HOST, serving

VERSION = "5.7"
LOGS = environments.FOLDER / "logs"
LEFT_OUT = {
    "t/integration/test_worker.py::test_run_worker": "connects to amqp://foobar:1234",
    "t/integration/test_request_backend_down.py": "connects to redis://localhost:1",
    "t/integration/test_backend.py": "needs Azure",
}
"""Tests whose servers cannot be redirected. Read the suite for more of them before changing `VERSION`."""
SETUPS = {
    "valkey": ("{valkey}", "{valkey}"),
    "rota": ("rota+{store}", "{valkey}"),
    "rota-sqlite": ("rota+sqlite:///{folder}/jobs.db", "{valkey}"),
    "rota-postgres": ("rota+{postgres}", "{valkey}"),
    "rota-results": ("rota+{store}", "rota+{store}"),
    "rota-postgres-results": ("rota+{postgres}", "rota+{postgres}"),
}
"""The URLs of the broker and of the result backend."""
_BATCH = 40
"""Tests that share a worker and its servers."""
_TIMEOUT = 300
"""Seconds for a test that sets no limit of its own. One of them waits for 140."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="make celery-suite ARGS=", description=__doc__, allow_abbrev=False)
    parser.add_argument(
        "--on",
        action="append",
        choices=SETUPS,
        help="the broker, and with -results also the backend; repeatable (default: rota and valkey)",
    )
    parser.add_argument("--at-once", type=int, default=3, help="how many workers run side by side (default: 3)")
    options, selection = parser.parse_known_args()
    tests = collect(selection)
    files = [list(each) for _, each in groupby(tests, lambda test: test.partition("::")[0])]
    batches = sorted((each[at : at + _BATCH] for each in files for at in range(0, len(each), _BATCH)), key=len, reverse=True)
    print(f"{len(tests)} tests of Celery {environments.VERSIONS[VERSION]}; logs are in {LOGS}", flush=True)
    for name, why in LEFT_OUT.items():
        print(f"left out: {name} {why}")
    LOGS.mkdir(exist_ok=True)
    with ExitStack() as stack:
        pool = ThreadPoolExecutor(options.at_once)
        stack.callback(pool.shutdown, cancel_futures=True)  # after Ctrl-C, only the running batches end
        runs = {
            name: [pool.submit(run, SETUPS[name], each, LOGS / f"{name}-{at}.log") for at, each in enumerate(batches)]
            for name in options.on or ("rota", "valkey")
        }
        outcomes = {name: {test: how for each in runs[name] for test, how in each.result().items()} for name in runs}
    for name, found in outcomes.items():
        (LOGS / f"{name}.json").write_text(json.dumps(found, indent=0))
        counts = Counter(found.values())
        print(f"{name}: " + ", ".join(f"{counts[how]} {how}" for how in ("passed", "failed", "skipped")))
    for name, found in outcomes.items():
        control = {} if name == "valkey" else outcomes.get("valkey", {})
        failed = [test for test in tests if found[test] == "failed" and control.get(test) != "failed"]
        print(f"\n{len(failed)} fail {'only ' if control else ''}on {name}", *failed, sep="\n  ")


def collect(selection: Sequence[str]) -> list[str]:
    """Return the ids of the tests that these arguments of pytest select."""
    left_out = [f"--{how}={name}" for name in LEFT_OUT for how in ("ignore", "deselect")]
    with _prepared(SETUPS["valkey"]) as (folder, variables):
        command = [*_pytest(), "--collect-only", "-o", "testpaths=t/integration", *left_out, *selection]
        done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(done.stdout + done.stderr)
    tests = [line for line in done.stdout.partition("\n\n")[0].splitlines() if "::" in line]
    if outside := [test for test in tests if not test.startswith("t/integration/")]:
        raise SystemExit(f"{outside[0]} may connect to other servers: select only tests in t/integration")
    return tests


def run(setup: tuple[str, str], tests: Sequence[str], log: Path) -> dict[str, str]:
    """Return whether each test passed, failed or was skipped. An expected failure counts as skipped.

    A test that fails gets a second run on new servers, because the tests have fixed time limits.
    """
    log.write_text("")
    outcomes = _run_once(setup, tests, log)
    if failed := [test for test, how in outcomes.items() if how == "failed"]:
        outcomes |= _run_once(setup, failed, log)
    return outcomes


def _run_once(setup: tuple[str, str], tests: Sequence[str], log: Path) -> dict[str, str]:
    with _prepared(setup) as (folder, variables), log.open("a") as output:
        command = [*_pytest(), "--tb=short", "--show-capture=no", f"--timeout={_TIMEOUT}", *tests]
        with subprocess.Popen(command, cwd=folder, env=variables, stdout=output, stderr=output, process_group=0) as pytest:
            try:
                with suppress(subprocess.TimeoutExpired):
                    pytest.wait(_TIMEOUT * (len(tests) + 2))
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(pytest.pid, signal.SIGKILL)  # with the workers that it has left
        reports = [json.loads(line) for line in Path(variables["OUTCOMES"]).read_text("utf-8").splitlines()]
    ended = {test: how for test, how, is_subtest in reports if not is_subtest}
    failed = {test for test, how, _ in reports if how == "failed"}
    return {test: "failed" if test in failed else ended.get(test, "failed") for test in tests}


@contextmanager
def _prepared(setup: tuple[str, str]) -> Iterator[tuple[Path, dict[str, str]]]:
    """Yield a copy of the suite, and the environment that points it at new servers."""
    with tempfile.TemporaryDirectory() as name, serving(listen="tcp", appendonly="no") as valkey, ExitStack() as stack:
        folder = Path(name)
        locations = {"valkey": valkey.url(), "store": valkey.url(1), "folder": folder}
        if "{postgres}" in setup[0]:
            (postgres := stack.enter_context(closing(PostgresServer()))).start()
            locations["postgres"] = postgres.url()
        broker, backend = (each.format(**locations) for each in setup)
        for source in (environments.upstream_tests(VERSION), Path(__file__).parent / "upstream"):
            shutil.copytree(source, folder, dirs_exist_ok=True)
        (folder / "outcomes.jsonl").touch()
        yield (
            folder,
            {
                **{name: os.environ[name] for name in ("HOME", "LANG", "PYTHONPATH", "TMPDIR") if name in os.environ},
                "PATH": f"{environments.python(VERSION).parent}{os.pathsep}{os.environ['PATH']}",
                "TEST_BROKER": broker,
                "TEST_BACKEND": backend,
                "REDIS_HOST": HOST,
                "REDIS_PORT": str(valkey.port),
                "WORKER_LOGLEVEL": "INFO",  # two tests read the worker's log
                "OUTCOMES": str(folder / "outcomes.jsonl"),
            },
        )


def _pytest() -> list[str]:
    return [str(environments.python(VERSION)), "-m", "pytest", "-q", "-p", "outcomes", "-p", "celery.contrib.pytest"]


if __name__ == "__main__":
    main()
