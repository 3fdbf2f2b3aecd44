"""Canvases on a Redis server that is at its memory limit."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
import redis
import shop
from celery import chord
from kombu.exceptions import OperationalError

from rota import StoreUnavailable


@pytest.mark.parametrize("share", [1.2, 2], ids=["within the headroom", "beyond it for a while"])
def test_a_chain_and_a_chord_complete_on_a_full_redis(share):
    server = redis.Redis.from_url(os.environ["SHOP_STORE"])
    log = Path(f"worker-{share}.log")
    server.config_set("maxmemory", 0)
    server.setrange("ballast", 30_000_000, "x")  # keeps the share steady
    results = [(shop.echo.s(1) | shop.echo.s())(), chord([shop.echo.s(1), shop.echo.s(2)])(shop.total.s())]
    server.config_set("maxmemory", int(server.info("memory")["used_memory"] / share))
    with pytest.raises((OperationalError, StoreUnavailable), match="out of memory"):
        shop.echo.apply_async(retry=False)
    command = [sys.executable, "-m", "celery", "-A", "shop", "worker", "--pool", "threads", "--concurrency", "4"]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as worker:
        try:
            if share > 1.5:
                deadline = time.monotonic() + 120
                while "tasks wait for memory" not in log.read_text():
                    assert time.monotonic() < deadline
                    time.sleep(0.03)
                server.config_set("maxmemory", 0)
            assert [each.get(120, interval=0.03) for each in results] == [1, 3]
        finally:
            worker.terminate()
