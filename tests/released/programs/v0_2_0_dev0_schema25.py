"""A program written against 0.2.0.dev0 (schema 25): jobs that wait in the middle of their steps, and a stored schedule."""

from __future__ import annotations

import asyncio
import errno
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import msgspec

from released.programs.v0_1_0_schema11 import START
from rota import Abandon, Every, JobFailed, Rota, current_job
from rota.testing import Clock

RESULTS = {
    "sleep": ["charge", "ship"],
    "gather": [4, 9],
    "gather_in_time": [16],
    "gather_too_late": ["timed out"],
    "gather_failed": ["refund"],
    "signal": ["draft", 1, "yes"],
    "race": [["reject", "too dear"]],
    "caught": ["declined with 51", 51, "ConnectionResetError", "invoice", "'mail'", "call"],
    "concurrent": ["fast", "slow"],
    "threads": ["page 1", "page 2", "page 3"],
    "nested": ["pick", "pack", "label"],
    "stream": ["tea is", "yes", "back"],
}
"""The result of each flow, once a test has let it finish."""

RECORDED_MODULE = "released.agency"
"""The name under which the recorded steps look up `DeclinedError`."""
sys.modules[RECORDED_MODULE] = sys.modules[__name__]


class DeclinedError(ValueError):
    __module__ = RECORDED_MODULE

    def __init__(self, code: int) -> None:
        super().__init__(f"declined with {code}")
        self.code = code


class Program:
    """The app and its tasks, on a clock that moves only when told to. `effects` lists the calls of the steps' functions."""

    def __init__(self, url: str, outbox: Path, digest_queue: str = "digests") -> None:
        self.clock = Clock(START)
        self.app = Rota(url, clock=self.clock, keep_succeeded=None, keep_failed=None, keep_cancelled=None)
        self.effects: list[str] = []
        self.square = self.app.task(name="square", keep_result=True)(self._square)
        self.digest = self.app.task(name="digest", keep_result=True, queue=digest_queue)(self._square)
        self.flows = {name: self.app.task(name=name, keep_result=True)(getattr(self, f"_{name}")) for name in _FLOWS}

    def do(self, name: str) -> str:
        self.effects.append(name)
        return name

    def _square(self, n: int) -> int:
        self.do(f"square {n}")
        if n < 0:
            raise Abandon("negative")
        return n * n

    def _sleep(self) -> list[Any]:
        job = current_job()
        charged = job.step("charge", self.do, "charge")
        job.sleep("cool off", 600)
        return [charged, job.step("ship", self.do, "ship")]

    def _gather(self) -> list[Any]:
        return current_job().gather("squares", self.square.using(queue="parts"), [(2,), (3,)])

    def _gather_in_time(self) -> list[Any]:
        return current_job().gather("squares", self.square.using(queue="later"), [(4,)], timeout=3600)

    def _gather_too_late(self) -> list[Any]:
        try:
            return current_job().gather("squares", self.square.using(queue="unserved"), [(5,)], timeout=300)
        except JobFailed:
            return ["timed out"]

    def _gather_failed(self) -> list[Any]:
        job = current_job()
        try:
            return job.gather("squares", self.square, [(-1,)])
        except JobFailed:
            refund = job.step("refund", self.do, "refund")
        job.sleep("cool off", 600)
        return [refund]

    def _signal(self) -> list[Any]:
        job = current_job()
        return [job.step("draft", self.do, "draft"), job.receive("first", int), job.receive("go", str, timeout=3600)]

    async def _race(self) -> list[Any]:
        job = current_job()
        waits = {asyncio.create_task(job.areceive(name)): name for name in ("approve", "reject")}
        done, pending = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        for wait in pending:
            wait.cancel()
        winners = [[waits[wait], wait.result()] for wait in done]
        await job.asleep("cool off", 600)
        return winners

    def _caught(self) -> list[Any]:
        def pay() -> None:
            self.do("pay")
            raise DeclinedError(51) from OSError(errno.ECONNRESET, "reset")

        def notify() -> None:
            self.do("notify")
            raise ExceptionGroup("both", [KeyError("mail"), TimeoutError("sms")])

        job, seen = current_job(), list[Any]()
        try:
            job.step("pay", pay)
        except DeclinedError as error:
            seen += [str(error), error.code, type(error.__cause__).__name__, job.step("invoice", self.do, "invoice")]
        try:
            job.step("notify", notify)
        except* KeyError as group:
            seen.append(str(group.exceptions[0]))
        except* TimeoutError:
            seen.append(job.step("call", self.do, "call"))
        job.sleep("cool off", 600)
        return seen

    async def _concurrent(self) -> list[Any]:
        job, order, first_saved = current_job(), [], asyncio.Event()

        async def book(name: str) -> str:
            if name == "slow":
                await first_saved.wait()
            return self.do(name)

        async def leg(name: str) -> None:
            order.append(await job.astep(name, book, name))
            first_saved.set()

        await asyncio.gather(leg("slow"), leg("fast"))
        await job.asleep("cool off", 600)
        return order

    def _threads(self) -> list[Any]:
        job = current_job()
        with ThreadPoolExecutor(2) as pool:
            pages = list(pool.map(lambda name: job.step(name, self.do, name), ["page 1", "page 2", "page 3"]))
        job.sleep("cool off", 600)
        return pages

    def _nested(self) -> list[Any]:
        job = current_job()

        def unfinished() -> list[str]:
            packed = job.step("pack", self.do, "pack")
            job.sleep("cool off", 600)
            return [packed, job.step("label", self.do, "label")]

        return [job.step("finished", lambda: job.step("pick", self.do, "pick")), *job.step("unfinished", unfinished)]

    def _stream(self) -> list[Any]:
        job = current_job()

        def write(text: str) -> str:
            for word in text.split():
                job.emit("words", word)
            return self.do(text)

        return [job.step("begin", write, "tea is"), job.receive("go", str), job.step("end", write, "back")]

    def fill(self) -> dict[str, str]:
        """Leave a job of each flow waiting. Return the job ids by task."""
        self.app.declare()
        self.digest.using(priority=3).save_schedule(Every(900), 6)
        jobs = {name: task.enqueue() for name, task in self.flows.items()}
        self.app.drain(queues=["default"])
        self.app.run_one(queues=["parts"])
        jobs["signal"].signal("first", 1)
        jobs["race"].signal("reject", "too dear")
        self.app.drain(queues=["default"])
        assert not [job.reason for job in jobs.values() if job.refresh().status.final or job.attempt > 1]
        return {name: job.id for name, job in jobs.items()}

    def contents(self) -> Any:
        """Return the jobs with their links, and the stored schedule, as JSON values."""
        store = self.app.store
        found = {"dump": store.dump(None, 100), "schedules": store.stored_schedules([("digest", "default")])}
        return msgspec.json.decode(msgspec.json.encode(found))


_FLOWS = "sleep gather gather_in_time gather_too_late gather_failed signal race caught concurrent threads nested stream".split()  # noqa: SIM905
