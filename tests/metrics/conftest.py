"""Fixtures, and reading an exposition as Prometheus's client library parses it."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import urlsplit

from prometheus_client.parser import text_string_to_metric_families

from rota import Rota
from rota.metrics import exposition
from support import warm
from support.apps import app, clock, clocked, memory

__all__ = ["app", "clock", "clocked", "memory"]


class Scrape:
    """The samples of one exposition."""

    def __init__(self, source: Rota | str) -> None:
        self.text = source if isinstance(source, str) else exposition(source)[0].decode()
        self.samples = [sample for family in text_string_to_metric_families(self.text) for sample in family.samples]

    def __call__(self, name: str, **labels: str) -> float:
        """Return the value of the one sample that has these labels, among others."""
        [value] = [each.value for each in self.samples if each.name == name and each.labels.items() >= labels.items()]
        return value

    def values(self, name: str) -> list[float]:
        return [each.value for each in self.samples if each.name == name]


@contextmanager
def serving(url: str) -> Iterator[str]:
    """Run `rota metrics --port` and yield its `host:port`. It must exit with status 0 on SIGTERM."""
    command = [sys.executable, "-m", "rota", "metrics", "--url", url, "--port", "0"]
    with warm.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield urlsplit(process.stdout.readline().split()[-1]).netloc
        finally:
            process.terminate()
    assert process.returncode == 0
