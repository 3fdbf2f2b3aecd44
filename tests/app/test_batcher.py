"""The batcher for async enqueues: concurrent calls share transactions, and the error of one affects no other."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator, Sequence
from contextvars import ContextVar

import pytest

from rota import Rota, StoreUnavailable
from rota._utils.ids import new_id
from rota.app.batcher import AsyncBatcher
from rota.model import Inserted, NewJob

pytestmark = pytest.mark.all_stores


class GroupSizeRecorder:
    """A fake store that records the size of each inserted group, and can be made to block or to raise."""

    def __init__(self) -> None:
        self.groups: list[int] = []
        self.free = threading.Event()
        self.free.set()
        self.reached = threading.Event()
        self.refuses: Callable[[Sequence[NewJob]], BaseException | None] = lambda jobs: None

    def insert(self, jobs: Sequence[NewJob]) -> list[Inserted]:
        self.reached.set()
        assert self.free.wait(30)
        self.groups.append(len(jobs))
        if error := self.refuses(jobs):
            raise error
        return [Inserted(job.id) for job in jobs]


@pytest.fixture
def recorder() -> GroupSizeRecorder:
    return GroupSizeRecorder()


@pytest.fixture
def batcher(recorder: GroupSizeRecorder) -> Iterator[AsyncBatcher]:
    batcher = AsyncBatcher(recorder.insert)
    yield batcher
    recorder.free.set()
    batcher.close()


def a_job(task: str = "t") -> NewJob:
    return NewJob(new_id(), task, "default", "{}")


async def until_reached(recorder: GroupSizeRecorder) -> None:
    """Wait until a group is on its way into the store."""
    await asyncio.to_thread(recorder.reached.wait, 30)


def test_concurrent_calls_share_a_transaction_and_each_gets_its_own_result(
    batcher: AsyncBatcher, recorder: GroupSizeRecorder
) -> None:
    async def main() -> None:
        recorder.free.clear()
        first = batcher.insert(a_job())
        await until_reached(recorder)
        given = [a_job() for _ in range(32)]
        others = [batcher.insert(each) for each in given]
        await asyncio.sleep(0)
        recorder.free.set()
        await first
        for each, result in zip(given, await asyncio.gather(*others), strict=True):
            assert each.id == result.id

    asyncio.run(main())
    assert recorder.groups == [1, 32]


def test_a_large_group_goes_in_several_transactions(batcher: AsyncBatcher, recorder: GroupSizeRecorder) -> None:
    async def main() -> None:
        recorder.free.clear()
        waiting = [batcher.insert(a_job()) for _ in range(3_200)]
        await until_reached(recorder)
        recorder.free.set()
        await asyncio.gather(*waiting)

    asyncio.run(main())
    assert sum(recorder.groups) == 3_200
    assert max(recorder.groups) <= 1_000


@pytest.mark.parametrize("error", [ValueError("bad"), SystemExit(1)], ids=repr)
def test_a_job_that_is_refused_does_not_fail_its_neighbours(
    batcher: AsyncBatcher, recorder: GroupSizeRecorder, error: BaseException
) -> None:
    async def main() -> list[object]:
        recorder.free.clear()
        first = batcher.insert(a_job())
        await until_reached(recorder)
        recorder.refuses = lambda group: error if any(job.task == "bad" for job in group) else None
        waiting = [asyncio.create_task(_caught(batcher, a_job(task=task))) for task in ("good", "bad", "good")]
        await asyncio.sleep(0)
        recorder.free.set()
        await first
        return await asyncio.gather(*waiting)

    good, bad, also_good = asyncio.run(main())
    assert (type(good), bad, type(also_good)) == (Inserted, error, Inserted)
    assert recorder.groups == [1, 3, 1, 1, 1]


async def _caught(batcher: AsyncBatcher, given: NewJob) -> object:
    """Insert a job, and return the result or the exception. An uncaught `SystemExit` would stop the event loop."""
    try:
        return await batcher.insert(given)
    except BaseException as error:
        return error


def test_an_unavailable_store_fails_all_pending_calls_at_once(batcher: AsyncBatcher, recorder: GroupSizeRecorder) -> None:
    recorder.refuses = lambda group: StoreUnavailable("unavailable")

    async def main() -> None:
        for result in await asyncio.gather(*(batcher.insert(a_job()) for _ in range(10)), return_exceptions=True):
            assert isinstance(result, StoreUnavailable)

    asyncio.run(main())
    assert sum(recorder.groups) == 10


def test_a_cancelled_caller_does_not_affect_the_others(batcher: AsyncBatcher, recorder: GroupSizeRecorder) -> None:
    async def main() -> None:
        recorder.free.clear()
        cancelled, stays = (batcher.insert(a_job()) for _ in range(2))
        await until_reached(recorder)
        cancelled.cancel()
        recorder.free.set()
        assert isinstance(await stays, Inserted)
        with pytest.raises(asyncio.CancelledError):
            await cancelled

    asyncio.run(main())


def test_a_closed_event_loop_does_not_affect_later_callers(batcher: AsyncBatcher, recorder: GroupSizeRecorder) -> None:
    async def abandon() -> None:
        recorder.free.clear()
        task = batcher.insert(a_job())
        await until_reached(recorder)
        task.cancel()

    asyncio.run(abandon())
    recorder.free.set()
    assert isinstance(asyncio.run(_caught(batcher, a_job())), Inserted)


def test_several_event_loops_share_the_batcher(batcher: AsyncBatcher, recorder: GroupSizeRecorder) -> None:
    together = threading.Barrier(4)
    matches: list[bool] = []

    def run() -> None:
        async def main() -> None:
            together.wait()
            given = [a_job() for _ in range(50)]
            inserted = await asyncio.gather(*map(batcher.insert, given))
            matches.append([put.id for put in inserted] == [job.id for job in given])

        asyncio.run(main())

    threads = [threading.Thread(target=run) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert matches == [True] * 4
    assert sum(recorder.groups) == 200


def test_closing_inserts_the_pending_jobs_and_the_batcher_can_reopen(
    batcher: AsyncBatcher, recorder: GroupSizeRecorder
) -> None:
    async def main() -> None:
        recorder.free.clear()
        waiting = [batcher.insert(a_job()) for _ in range(5)]
        await until_reached(recorder)
        closing = asyncio.create_task(asyncio.to_thread(batcher.close))
        recorder.free.set()
        assert len(await asyncio.gather(*waiting)) == 5
        await closing
        assert isinstance(await batcher.insert(a_job()), Inserted)
        assert await batcher.run(lambda: 7) == 7

    asyncio.run(main())


def test_closing_the_batcher_leaves_no_caller_waiting(batcher: AsyncBatcher) -> None:
    async def main() -> None:
        ended = asyncio.Event()

        async def keep_closing() -> None:
            while not ended.is_set():
                await asyncio.to_thread(batcher.close)

        closing = asyncio.create_task(keep_closing())
        for _ in range(100):
            both = asyncio.gather(batcher.insert(a_job()), batcher.run(lambda: 7))
            await asyncio.wait_for(both, 30)
        ended.set()
        await closing

    asyncio.run(main())


def test_a_call_sees_its_callers_context(batcher: AsyncBatcher) -> None:
    seen: ContextVar[str] = ContextVar("seen")

    async def main() -> str:
        seen.set("mine")
        return await batcher.run(seen.get)

    assert asyncio.run(main()) == "mine"


def test_an_error_of_a_call_reaches_its_caller(batcher: AsyncBatcher) -> None:
    def call() -> None:
        raise KeyError("x")

    with pytest.raises(KeyError, match="x"):
        asyncio.run(batcher.run(call))


@pytest.mark.slow
def test_many_callers_share_few_transactions_on_every_store(app: Rota) -> None:
    groups: list[int] = []
    insert = app._core.client.batcher._insert

    def counted(given: Sequence[NewJob]) -> list[Inserted]:
        groups.append(len(given))
        return insert(given)

    app._core.client.batcher._insert = counted

    async def caller() -> set[str]:
        return {(await app.asend("t")).id for _ in range(10)}

    async def main() -> set[str]:
        return set().union(*await asyncio.gather(*(caller() for _ in range(32))))

    app.send("t")
    assert len(asyncio.run(main())) == 320
    assert sum(groups) == 320
    assert len(groups) < 160


def test_callers_with_one_key_at_the_same_time_make_one_job(app: Rota) -> None:
    async def main() -> None:
        task = app.named("t").using(key="k")
        jobs = await asyncio.gather(*(task.aenqueue() for _ in range(32)))
        assert len({job.id for job in jobs}) == 1
        assert sum(not job.existed for job in jobs) == 1

    asyncio.run(main())


def test_a_thread_that_could_not_be_started_is_tried_again(batcher: AsyncBatcher) -> None:
    async def main() -> None:
        before = threading.stack_size(2**60)  # more than any system gives
        try:
            assert isinstance(await batcher.insert(a_job()), Inserted)  # in the caller's thread
        finally:
            threading.stack_size(before)
        assert isinstance(await asyncio.wait_for(batcher.insert(a_job()), 30), Inserted)

    asyncio.run(main())
