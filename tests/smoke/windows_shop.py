"""The app of the Windows smoke test. `main` enqueues jobs and checks their results."""

import asyncio
import os
import signal
import socket
import sys
import time

import psycopg

from rota import Cron, Rota, current_job

app = Rota(os.environ["SHOP_STORE"])


@app.task(keep_result=True)
def greet(name: str) -> str:
    return f"Grüß dich, {name}"


@app.task(keep_result=True, isolated=True)
def process() -> int:
    return os.getpid()


@app.task(keep_result=True, max_attempts=1)
async def query(number: int) -> int:
    async with await psycopg.AsyncConnection.connect(os.environ["SHOP_DATABASE"]) as connection:
        cursor = await connection.execute("select %s, %s::text, pg_sleep(0.05)", [number, "x" * 500_000])
        [(echoed, text, _)] = await cursor.fetchall()
    return echoed + len(text)


@app.task(keep_result=True)
async def run_program() -> str:
    child = await asyncio.create_subprocess_exec(
        sys.executable, "-c", "print('child')", stdin=asyncio.subprocess.DEVNULL, stdout=asyncio.subprocess.PIPE
    )
    output, _ = await child.communicate()
    return output.decode().strip()


@app.task(keep_result=True, max_attempts=1)
async def watch(count: int) -> int:
    """Wait for more sockets than one `select` takes."""
    loop = asyncio.get_running_loop()
    received: asyncio.Queue[bytes] = asyncio.Queue()
    sockets = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(count)]
    for each in sockets:
        each.bind(("127.0.0.1", 0))
        loop.add_reader(each, lambda each=each: received.put_nowait(each.recv(1)))
    for each in reversed(sockets):
        each.sendto(b"x", each.getsockname())
    total = sum([len(await received.get()) for _ in sockets])
    for each in sockets:
        loop.remove_reader(each)
        each.close()
    return total


@app.task
def linger(raising: str | None = None) -> None:
    """Finish only after the worker has begun to shut down."""
    if raising:
        signal.raise_signal(getattr(signal, raising))
    while not current_job().should_stop:
        time.sleep(0.05)


def main() -> None:
    assert Cron("@daily", zone="europe/berlin").zone == "Europe/Berlin"
    jobs = [greet.enqueue("世界"), run_program.enqueue(), *(query.enqueue(number) for number in range(3))]
    isolated = process.enqueue()
    assert [job.wait(170).result() for job in jobs] == ["Grüß dich, 世界", "child", 500_000, 500_001, 500_002]
    assert isolated.wait(170).result() > 0
    assert watch.enqueue(600).wait(170).result() == 600
