"""The save of a step while the store is locked or unavailable, with exact bounds."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from types import SimpleNamespace

import pytest

from rota import Rota, StoreError, current_job
from rota.errors import StoreSealed
from rota.execution.attempt import SHUTDOWN
from rota.model import Released
from rota.model.control import Halt
from rota.tasks.current_job import attempt_of
from rota.testing.contract.helpers import MINUTE, finish
from simulation.kernel import Kernel
from simulation.network import Link, Weather
from simulation.world import LEASE, RemoteApp

Fault = Callable[[str, str, float], bool]
"""Returns whether the "requests" or "replies" of a store method are lost, so many seconds after the step's function."""


class Save:
    """Runs a job with one step, whose function starts the fault."""

    def __init__(self, kernel: Kernel, shared: Rota, app: RemoteApp) -> None:
        self.kernel, self.store, self.app = kernel, shared.store, app
        app.link = Link(kernel, "w", self.store, LEASE, lambda _link, _name, method, args: method(*args), Counter())
        app.link.weather = Weather(latency=0)
        self.calls = 0

    def under(self, fault: Fault) -> tuple[str, float]:
        """Return how the step ends, and after how many seconds."""
        link, ends, began = self.app.link, [], []

        def charge() -> int:
            self.calls += 1
            began.append(self.kernel.now)
            link.inject(lambda call, message: None if fault(call, message, self.kernel.now - began[0]) else 0.0)
            return 7

        @self.app.task
        def order() -> None:
            try:
                current_job().step("charge", charge)
                end = "saved"
            except Halt as halt:
                end = "stopped" if halt.error is None else type(halt.error).__name__
            link.restore()
            ends.append((end, self.kernel.now - began[0]))

        def main() -> None:
            self.id = order.enqueue().id
            self.app.run_one()

        self.kernel.run(main)
        return ends[0]

    @property
    def steps(self) -> list[tuple[str, str | None]]:
        return [(link.name, link.result.rstrip()) for link in self.store.steps(self.id)]


@pytest.fixture
def save(monkeypatch: pytest.MonkeyPatch) -> Iterator[Save]:
    kernel = Kernel(0)
    monkeypatch.setattr("rota.execution.steps.run.time", SimpleNamespace(sleep=kernel.sleep))
    with Rota("memory://", history=False) as shared, RemoteApp("memory://", history=False) as app, kernel.installed():
        yield Save(kernel, shared, app)


@pytest.mark.parametrize("lost", ["requests", "replies"])
def test_a_save_is_repeated_without_the_function(save: Save, lost: str) -> None:
    end = save.under(lambda call, message, at: (call, message) == ("append_step", lost) and at < 0.3)
    assert end == ("saved", pytest.approx(0.05 + 0.1 + 0.2, abs=0.01))
    assert (save.calls, save.steps) == (1, [("charge", "7")])


def test_a_save_waits_thirty_seconds_for_a_store_that_only_reads(save: Save) -> None:
    assert save.under(lambda call, message, at: call == "append_step") == ("StoreUnavailable", pytest.approx(30.5, abs=0.5))
    assert save.steps == []


def test_a_save_waits_an_hour_for_an_unavailable_store(save: Save) -> None:
    assert save.under(lambda call, message, at: True) == ("StoreUnavailable", pytest.approx(3600.5, abs=0.5))


def test_the_thirty_seconds_count_from_the_end_of_an_outage(save: Save) -> None:
    end = save.under(lambda call, message, at: call == "append_step" or at < 100)
    assert end == ("StoreUnavailable", pytest.approx(130, abs=1))


@pytest.mark.parametrize(
    ("error", "seconds"), [(StoreSealed("transferred", for_good=True), 0), (StoreError("odd"), 5.55)], ids=str
)
def test_a_save_is_repeated_briefly_after_an_unknown_error_and_never_after_a_final_one(save: Save, error, seconds) -> None:
    def fault(call: str, message: str, at: float) -> bool:
        if call == "append_step":
            raise error
        return False

    assert save.under(fault) == (type(error).__name__, pytest.approx(seconds, abs=0.01))


def test_a_save_outlasts_a_stop_request_but_not_an_interruption(save: Save) -> None:
    def fault(call: str, message: str, at: float) -> bool:
        attempt = attempt_of(current_job())
        (attempt.request_stop if at < 10 else attempt.interrupt)(SHUTDOWN)
        return True

    assert save.under(fault) == ("stopped", pytest.approx(10.5, abs=0.5))


def test_a_repeated_save_stores_nothing_once_the_claim_is_lost(save: Save) -> None:
    def fault(call: str, message: str, at: float) -> bool:
        if (call, message) != ("append_step", "requests") or at > 0.01:
            return False
        [row] = save.store.get([save.id])
        assert finish(save.store, row.worker, row, Released("stalled", wait=MINUTE), now=None)
        return True

    assert save.under(fault) == ("stopped", pytest.approx(0.05, abs=0.01))
    assert save.steps == []
