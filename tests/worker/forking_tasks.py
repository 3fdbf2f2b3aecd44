"""Tasks that start processes or wait for jobs, at the top of a module so that an isolated process finds them."""

from __future__ import annotations

import atexit
import ctypes
import functools
import logging
import multiprocessing
import os
import subprocess
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from rota import Rota

app = Rota(os.environ.get("SHOP_URL", "memory://"))


def terminate_children() -> list[int | None]:
    """Terminate each child right after the fork, when it is likeliest to miss the signal."""
    codes = []
    for _ in range(10):
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(20,))
        child.start()
        child.terminate()
        child.join()
        codes.append(child.exitcode)
    return codes


@app.task(name="terminate", keep_result=True, max_attempts=1)
def terminate() -> list[int | None]:
    return terminate_children()


@app.task(name="terminate_isolated", isolated=True, keep_result=True, max_attempts=1)
def terminate_isolated() -> list[int | None]:
    return terminate_children()


@app.task(name="log_in_child", max_attempts=1)
def log_in_child() -> None:
    child = multiprocessing.get_context("fork").Process(target=logging.getLogger("shop").warning, args=("from the child",))
    child.start()
    child.join()


@functools.cache
def executor() -> ProcessPoolExecutor:
    return ProcessPoolExecutor(1)


@app.task(isolated=True, keep_result=True, max_attempts=1)
def keep_executor(path: str) -> tuple[int, str]:
    atexit.register(Path(path).touch)
    return executor().submit(os.getpid).result(), multiprocessing.get_start_method()


@app.task(name="run_programs", isolated=True, max_attempts=1)
def run_programs(path: str, detach: bool, hold_gil: bool = False) -> None:
    programs = [subprocess.Popen(["sleep", "120"]), subprocess.Popen(["sleep", "120"], start_new_session=detach)]
    Path(path).write_text(" ".join(map(str, [os.getpid(), *(program.pid for program in programs)])))
    if hold_gil:
        ctypes.PyDLL(None).sleep(120)
    programs[1].wait()


@app.task(isolated=True, keep_result=True)
def process_id(after: str = "") -> int:
    if after:
        Path(f"{after}.begun").touch()
    while after and not Path(after).exists():
        time.sleep(0.01)
    return os.getpid()


@app.task(isolated=True, keep_result=True)
def other_process_id() -> int:
    return os.getpid()


@app.task
def wait_in_thread(job: str) -> None:
    app.get(job).wait()


@app.task
async def wait_on_loop(job: str) -> None:
    await app.get(job).await_()


@app.task(isolated=True)
def wait_isolated(job: str) -> None:
    app.get(job).wait()
