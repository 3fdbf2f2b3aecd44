"""The door for coroutines: those that enqueue together share transactions, and no trouble of one is another's."""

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


class Counter:
    """Takes jobs in like a store, keeps the sizes of the groups they came in, and can be held up and told to refuse."""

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
def counter() -> Counter:
    return Counter()


@pytest.fixture
def door(counter: Counter) -> Iterator[AsyncBatcher]:
    door = AsyncBatcher(counter.insert)
    yield door
    counter.free.set()
    door.close()


def a_job(task: str = "t") -> NewJob:
    return NewJob(new_id(), task, "default", "{}")


async def until_reached(counter: Counter) -> None:
    """Wait until a group is on its way into the store."""
    await asyncio.to_thread(counter.reached.wait, 30)


def test_those_that_wait_together_share_a_transaction_and_each_gets_its_own(door: AsyncBatcher, counter: Counter) -> None:
    async def main() -> None:
        counter.free.clear()
        first = door.insert(a_job())
        await until_reached(counter)
        given = [a_job() for _ in range(32)]
        others = [door.insert(each) for each in given]
        await asyncio.sleep(0)
        counter.free.set()
        await first
        for each, answer in zip(given, await asyncio.gather(*others), strict=True):
            assert each.id == answer.id

    asyncio.run(main())
    assert counter.groups == [1, 32]


def test_a_large_group_goes_in_several_transactions(door: AsyncBatcher, counter: Counter) -> None:
    async def main() -> None:
        counter.free.clear()
        waiting = [door.insert(a_job()) for _ in range(3_200)]
        await until_reached(counter)
        counter.free.set()
        await asyncio.gather(*waiting)

    asyncio.run(main())
    assert sum(counter.groups) == 3_200
    assert max(counter.groups) <= 1_000


@pytest.mark.parametrize("error", [ValueError("bad"), SystemExit(1)], ids=repr)
def test_a_job_that_is_refused_does_not_fail_its_neighbours(door: AsyncBatcher, counter: Counter, error: BaseException) -> None:
    async def main() -> list[object]:
        counter.free.clear()
        first = door.insert(a_job())
        await until_reached(counter)
        counter.refuses = lambda group: error if any(job.task == "bad" for job in group) else None
        waiting = [asyncio.create_task(_caught(door, a_job(task=task))) for task in ("good", "bad", "good")]
        await asyncio.sleep(0)
        counter.free.set()
        await first
        return await asyncio.gather(*waiting)

    good, bad, also_good = asyncio.run(main())
    assert (type(good), bad, type(also_good)) == (Inserted, error, Inserted)
    assert counter.groups == [1, 3, 1, 1, 1]


async def _caught(door: AsyncBatcher, given: NewJob) -> object:
    """What became of it, with an error as a value: one that ends a program would end the loop."""
    try:
        return await door.insert(given)
    except BaseException as error:
        return error


def test_an_unavailable_store_fails_all_pending_calls_at_once(door: AsyncBatcher, counter: Counter) -> None:
    counter.refuses = lambda group: StoreUnavailable("away")

    async def main() -> None:
        for answer in await asyncio.gather(*(door.insert(a_job()) for _ in range(10)), return_exceptions=True):
            assert isinstance(answer, StoreUnavailable)

    asyncio.run(main())
    assert sum(counter.groups) == 10


def test_a_caller_that_is_cancelled_leaves_the_others_alone(door: AsyncBatcher, counter: Counter) -> None:
    async def main() -> None:
        counter.free.clear()
        cancelled, stays = (door.insert(a_job()) for _ in range(2))
        await until_reached(counter)
        cancelled.cancel()
        counter.free.set()
        assert isinstance(await stays, Inserted)
        with pytest.raises(asyncio.CancelledError):
            await cancelled

    asyncio.run(main())


def test_a_loop_that_was_closed_meanwhile_harms_nobody(door: AsyncBatcher, counter: Counter) -> None:
    async def abandon() -> None:
        counter.free.clear()
        task = door.insert(a_job())
        await until_reached(counter)
        task.cancel()

    asyncio.run(abandon())
    counter.free.set()
    assert isinstance(asyncio.run(_caught(door, a_job())), Inserted)


def test_several_loops_use_it_at_once(door: AsyncBatcher, counter: Counter) -> None:
    together = threading.Barrier(4)
    answers: list[bool] = []

    def run() -> None:
        async def main() -> None:
            together.wait()
            given = [a_job() for _ in range(50)]
            inserted = await asyncio.gather(*map(door.insert, given))
            answers.append([put.id for put in inserted] == [job.id for job in given])

        asyncio.run(main())

    threads = [threading.Thread(target=run) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert answers == [True] * 4
    assert sum(counter.groups) == 200


def test_what_waits_is_inserted_before_it_closes_and_it_opens_again(door: AsyncBatcher, counter: Counter) -> None:
    async def main() -> None:
        counter.free.clear()
        waiting = [door.insert(a_job()) for _ in range(5)]
        await until_reached(counter)
        closing = asyncio.create_task(asyncio.to_thread(door.close))
        counter.free.set()
        assert len(await asyncio.gather(*waiting)) == 5
        await closing
        assert isinstance(await door.insert(a_job()), Inserted)
        assert await door.run(lambda: 7) == 7

    asyncio.run(main())


def test_nobody_is_left_waiting_by_a_close(door: AsyncBatcher) -> None:
    async def main() -> None:
        ended = asyncio.Event()

        async def keep_closing() -> None:
            while not ended.is_set():
                await asyncio.to_thread(door.close)

        closing = asyncio.create_task(keep_closing())
        for _ in range(100):
            both = asyncio.gather(door.insert(a_job()), door.run(lambda: 7))
            await asyncio.wait_for(both, 30)
        ended.set()
        await closing

    asyncio.run(main())


def test_a_call_sees_its_callers_context(door: AsyncBatcher) -> None:
    seen: ContextVar[str] = ContextVar("seen")

    async def main() -> str:
        seen.set("mine")
        return await door.run(seen.get)

    assert asyncio.run(main()) == "mine"


def test_an_error_of_a_call_reaches_its_caller(door: AsyncBatcher) -> None:
    def call() -> None:
        raise KeyError("x")

    with pytest.raises(KeyError, match="x"):
        asyncio.run(door.run(call))


@pytest.mark.slow
def test_many_callers_share_few_transactions_on_every_store(app: Rota) -> None:
    groups: list[int] = []
    insert = app._client.batcher._insert

    def counted(given: Sequence[NewJob]) -> list[Inserted]:
        groups.append(len(given))
        return insert(given)

    app._client.batcher._insert = counted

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


def test_a_thread_that_could_not_be_started_is_tried_again(door: AsyncBatcher) -> None:
    async def main() -> None:
        before = threading.stack_size(2**60)  # more than any system gives
        try:
            assert isinstance(await door.insert(a_job()), Inserted)  # in the caller's thread
        finally:
            threading.stack_size(before)
        assert isinstance(await asyncio.wait_for(door.insert(a_job()), 30), Inserted)

    asyncio.run(main())
