"""Test vectors for limits, which both the admission rule and every store must pass.

Each vector describes one claim. Times are microseconds relative to that claim, so past times are negative.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota.rules.limits import Declared, Limit, effective_sizes, limits_of
from rota.rules.limits.partitions import Partition, costs_of, partitions_of
from rota.rules.limits.sizes import Concurrency, Rate, Size, read_size

MINUTE, HOUR, DAY = 60 * SECOND, 3_600 * SECOND, 86_400 * SECOND

MANY = 1_000
"""More slots than any vector has jobs."""


class Waiting(Struct, frozen=True):
    """A job that is due."""

    id: str
    task: str = "mail"
    arguments: Mapping[str, object] = {}
    """The arguments that partition keys need, by name."""
    priority: int = 0
    due: Micros = 0
    held: bool = False
    """Whether the job is held rather than queued. This does not affect the result."""


class Earlier(Struct, frozen=True):
    """A job that started before the claim. A vector lists them in the order they started."""

    task: str = "mail"
    arguments: Mapping[str, object] = {}
    at: Micros = -HOUR
    running: bool = True
    """Whether it is still running. How it ended does not matter."""


class Vector(Struct, frozen=True, kw_only=True):
    """The declared limits and past events, with the expected result of claiming the waiting jobs.

    Partitions are written as strings, for example `concurrency of build by tenant [1]`.
    """

    name: str
    tasks: Mapping[str, Mapping[str, Any]]
    """Each task's options: `concurrency`, `rate`, both or neither."""
    earlier: Sequence[Earlier] = ()
    overrides: Mapping[str, str] = {}
    """Runtime overrides, by limit name."""
    closed: Mapping[str, Micros] = {}
    """When each partition's cooldown ends."""
    waiting: Sequence[Waiting] = ()
    """In any order: the claim sorts them."""
    slots: int = MANY
    """How many jobs the claim may take."""
    at_once: int | None = None
    """How many of the claimed jobs start immediately. `None` means all."""

    admitted: Sequence[str] = ()
    """In claim order. A job that is neither admitted nor held was not examined."""
    held: Mapping[str, tuple[str, Micros | None]] = {}
    """The partition that holds each job, and until when. `None` means until a running job ends."""
    running: Mapping[str, int] = {}
    """The running jobs in each concurrency partition afterwards. Unlisted partitions have none."""
    next_at: Mapping[str, Micros] = {}
    """When each rate partition allows the next start. Unlisted partitions allow one now."""
    again_at: Micros | None = None
    """When the next claim is due."""

    @property
    def limits(self) -> dict[str, tuple[Declared, ...]]:
        """The limits of each task."""
        return {task: limits_of(task, **options) for task, options in self.tasks.items()}

    @property
    def sizes(self) -> dict[str, Size]:
        """The effective size of each limit."""
        declared = [limit for limits in self.limits.values() for limit in limits]
        return effective_sizes(declared, {name: read_size(text) for name, text in self.overrides.items()})

    def partitions(self, job: Waiting | Earlier) -> tuple[Partition, ...]:
        return partitions_of(self.limits[job.task], job.arguments)

    @property
    def promised(self) -> list[Waiting]:
        """The waiting jobs in claim order."""
        return sorted(self.waiting, key=lambda job: (-job.priority, job.due, job.id))

    @property
    def rates(self) -> dict[Partition, Rate]:
        """The rate partitions of the vector's jobs."""
        sizes = self.sizes
        jobs: list[Waiting | Earlier] = [*self.earlier, *self.waiting]
        among = {partition: sizes[partition.limit] for job in jobs for partition in self.partitions(job)}
        return {partition: size for partition, size in among.items() if isinstance(size, Rate)}


class DeclaredLimits:
    """Implements `Limits` from each task's options. With `huge`, every limit is large enough to admit all jobs."""

    def __init__(self, tasks: Mapping[str, Mapping[str, Any]], huge: bool = False) -> None:
        self._limits = {task: limits_of(task, **options) for task, options in tasks.items()}
        self._huge = huge

    def sizes(self, overrides: Mapping[str, Size]) -> dict[str, Size]:
        sizes = effective_sizes([limit for limits in self._limits.values() for limit in limits], overrides)
        return {name: _huge(size) for name, size in sizes.items()} if self._huge else sizes

    def instances(self, job: str, task: str, args: str, context: str | None = None) -> tuple[Partition, ...]:
        return partitions_of(self._limits.get(task, ()), json.loads(args)[1])

    def costs(self, job: str, task: str, args: str, context: str | None = None) -> Mapping[str, int]:
        return costs_of(self._limits.get(task, ()), json.loads(args)[1])


def _huge(size: Size) -> Size:
    return Rate(1_000_000, SECOND) if isinstance(size, Rate) else Concurrency(1_000_000)


def _tenant(tenant: object) -> object:
    return tenant


def _waiting(ids: str, **fields: Any) -> list[Waiting]:
    """Return one identical job for each one-letter id."""
    return [Waiting(id, **fields) for id in ids]


MAIL, RATE = "concurrency of mail", "rate of mail"
BY_TENANT, RATE_BY_TENANT = "concurrency of mail by tenant", "rate of mail by tenant"

PLAIN: dict[str, dict[str, Any]] = {"mail": {}}
TWO = {"mail": {"concurrency": 2}}
TEN_A_MINUTE = {"mail": {"rate": "10/m"}}
EACH_TENANT = {"mail": {"concurrency": Limit(1, key=_tenant)}}
TENANT_AND_ALL = {"mail": {"concurrency": [Limit(2, key=_tenant), 3]}}
TWO_RATES = {"mail": {"rate": ["10/s", "1000/day"]}}
BOTH = {"mail": {"concurrency": 2, "rate": "10/m"}}
SHARED = {
    "mail": {"concurrency": Limit(2, name="partner")},
    "post": {"concurrency": Limit(2, name="partner")},
}
SHARED_RATE = {"mail": {"rate": Limit("1/s", name="partner")}, "post": {"rate": Limit("1/s", name="partner")}}
SHARED_BY_KEY = {
    "mail": {"concurrency": Limit(1, name="tenant", key=_tenant)},
    "post": {"concurrency": Limit(1, name="tenant", key=lambda customer: customer)},
}

_CONCURRENCY = (
    Vector(
        name="jobs of a task without limits all start",
        tasks=PLAIN,
        earlier=[Earlier(), Earlier()],
        waiting=_waiting("abc"),
        admitted="abc",
    ),
    Vector(
        name="at most two of a task run at once",
        tasks=TWO,
        waiting=_waiting("abcd"),
        admitted="ab",
        held={"c": (MAIL, None), "d": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="running jobs count, whichever worker runs them",
        tasks=TWO,
        earlier=[Earlier()],
        waiting=_waiting("ab"),
        admitted="a",
        held={"b": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="a full limit holds all",
        tasks=TWO,
        earlier=[Earlier(), Earlier()],
        waiting=_waiting("ab"),
        held={"a": (MAIL, None), "b": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="a job that ended releases its permit",
        tasks=TWO,
        earlier=[Earlier(), Earlier(running=False)],
        waiting=_waiting("ab", held=True),
        admitted="a",
        held={"b": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="when all ended, the held jobs take every permit",
        tasks=TWO,
        earlier=[Earlier(running=False), Earlier(running=False)],
        waiting=_waiting("abc", held=True),
        admitted="ab",
        held={"c": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="nothing waits, so nothing changes",
        tasks=TWO,
        earlier=[Earlier()],
        running={MAIL: 1},
    ),
    Vector(
        name="no job is held when the jobs exactly fill the limit",
        tasks=TWO,
        waiting=_waiting("ab"),
        admitted="ab",
        running={MAIL: 2},
    ),
    Vector(
        name="a worker fills its other slots with other work",
        tasks={"mail": {"concurrency": 2}, "other": {}},
        waiting=[*_waiting("abcd"), *_waiting("efghij", task="other")],
        slots=8,
        admitted="abefghij",
        held={"c": (MAIL, None), "d": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="a claim takes no more jobs than it has slots, even if the limit allows more",
        tasks=TWO,
        waiting=_waiting("abc"),
        slots=1,
        admitted="a",
        running={MAIL: 1},
    ),
    Vector(
        name="a claim without slots moves nothing",
        tasks=TWO,
        earlier=[Earlier(), Earlier()],
        waiting=_waiting("a"),
        slots=0,
        running={MAIL: 2},
    ),
    Vector(
        name="prefetched jobs leave half of a limit to other workers",
        tasks={"mail": {"concurrency": 5}},
        waiting=_waiting("abcd"),
        at_once=0,
        admitted="ab",
        running={MAIL: 2},
    ),
    Vector(
        name="a large limit reserves a hundred permits for jobs that start immediately",
        tasks={"mail": {"concurrency": 206}},
        earlier=[Earlier() for _ in range(105)],
        waiting=_waiting("abcd"),
        at_once=1,
        admitted="a",
        running={MAIL: 106},
    ),
    Vector(
        name="a job that starts immediately may use the reserved half, and the claim stops after it",
        tasks={"mail": {"concurrency": 4}, "other": {}},
        earlier=[Earlier(), Earlier()],
        waiting=[*_waiting("abc"), *_waiting("d", task="other")],
        at_once=1,
        admitted="a",
        running={MAIL: 3},
    ),
    Vector(
        name="a prefetched job leaves half of each of its limits",
        tasks={"mail": {"concurrency": [Limit(2, key=_tenant), 20]}},
        waiting=[
            Waiting("a", arguments={"tenant": 1}),
            Waiting("b", arguments={"tenant": 2}),
            Waiting("c", arguments={"tenant": 1}),
        ],
        at_once=0,
        admitted="ab",
        running={f"{BY_TENANT} [1]": 1, f"{BY_TENANT} [2]": 1, MAIL: 2},
    ),
    Vector(
        name="a limit of one and a rate allow no prefetch",
        tasks={"mail": {"concurrency": 1}, "post": {"rate": "10/m"}, "other": {}},
        waiting=[
            Waiting("a", task="other", priority=1),
            *_waiting("b"),
            *_waiting("c", task="post"),
            *_waiting("d", task="other"),
        ],
        at_once=0,
        admitted="a",
    ),
    Vector(
        name="a full limit holds jobs even when none would start immediately",
        tasks={"mail": {"concurrency": 2}, "other": {}},
        earlier=[Earlier(), Earlier()],
        waiting=[*_waiting("a"), *_waiting("b", task="other")],
        at_once=0,
        admitted="b",
        held={"a": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="a limit belongs to its task alone",
        tasks={"mail": {"concurrency": 1}, "post": {"concurrency": 1}},
        earlier=[Earlier()],
        waiting=[*_waiting("a"), *_waiting("b", task="post")],
        admitted="b",
        held={"a": (MAIL, None)},
        running={MAIL: 1, "concurrency of post": 1},
    ),
)

_ORDER = (
    Vector(
        name="the larger priority takes the permit",
        tasks={"mail": {"concurrency": 1}},
        waiting=[Waiting("a", due=-HOUR), Waiting("b", priority=5), Waiting("c", priority=-5, due=-DAY)],
        admitted="b",
        held={"a": (MAIL, None), "c": (MAIL, None)},
        running={MAIL: 1},
    ),
    Vector(
        name="of one priority, the job due first takes the permit",
        tasks={"mail": {"concurrency": 1}},
        waiting=[Waiting("a", due=-1), Waiting("b", due=-2)],
        admitted="b",
        held={"a": (MAIL, None)},
        running={MAIL: 1},
    ),
    Vector(
        name="of one priority and due time, the smaller id takes the permit",
        tasks={"mail": {"concurrency": 1}},
        waiting=[Waiting("b"), Waiting("a")],
        admitted="a",
        held={"b": (MAIL, None)},
        running={MAIL: 1},
    ),
    Vector(
        name="a held job comes before a queued one that was due later",
        tasks={"mail": {"concurrency": 1}},
        waiting=[Waiting("a", due=-MINUTE), Waiting("b", due=-HOUR, held=True)],
        admitted="b",
        held={"a": (MAIL, None)},
        running={MAIL: 1},
    ),
    Vector(
        name="a queued job of larger priority comes before a held one",
        tasks={"mail": {"concurrency": 1}},
        waiting=[Waiting("a", priority=1), Waiting("b", due=-HOUR, held=True)],
        admitted="a",
        held={"b": (MAIL, None)},
        running={MAIL: 1},
    ),
    Vector(
        name="held and queued jobs are claimed in one order",
        tasks={"mail": {"concurrency": 3}},
        waiting=[Waiting("a", due=-1), Waiting("b", due=-4, held=True), Waiting("c", due=-3), Waiting("d", due=-2, held=True)],
        admitted="bcd",
        held={"a": (MAIL, None)},
        running={MAIL: 3},
    ),
    Vector(
        name="a held job of large priority delays no job of another task",
        tasks={"mail": {"concurrency": 1}, "other": {}},
        earlier=[Earlier()],
        waiting=[Waiting("a", priority=9), Waiting("b", task="other", priority=-9)],
        slots=1,
        admitted="b",
        held={"a": (MAIL, None)},
        running={MAIL: 1},
    ),
)

_KEYS = (
    Vector(
        name="each key has its own partition",
        tasks=EACH_TENANT,
        waiting=[
            *_waiting("ab", arguments={"tenant": 1}),
            *_waiting("cd", arguments={"tenant": 2}),
        ],
        admitted="ac",
        held={"b": (f"{BY_TENANT} [1]", None), "d": (f"{BY_TENANT} [2]", None)},
        running={f"{BY_TENANT} [1]": 1, f"{BY_TENANT} [2]": 1},
    ),
    Vector(
        name="many jobs of one key do not delay another key's job",
        tasks=EACH_TENANT,
        earlier=[Earlier(arguments={"tenant": 1})],
        waiting=[
            *_waiting("abcdefghijklm", arguments={"tenant": 1}, due=-HOUR),
            *_waiting("z", arguments={"tenant": 2}),
        ],
        slots=1,
        admitted="z",
        held=dict.fromkeys("abcdefghijklm", (f"{BY_TENANT} [1]", None)),
        running={f"{BY_TENANT} [1]": 1, f"{BY_TENANT} [2]": 1},
    ),
    Vector(
        name="a number and its text are two keys",
        tasks=EACH_TENANT,
        earlier=[Earlier(arguments={"tenant": 1})],
        waiting=[*_waiting("a", arguments={"tenant": 1}), *_waiting("b", arguments={"tenant": "1"})],
        admitted="b",
        held={"a": (f"{BY_TENANT} [1]", None)},
        running={f"{BY_TENANT} [1]": 1, f'{BY_TENANT} ["1"]': 1},
    ),
    Vector(
        name="None is a key like any other",
        tasks=EACH_TENANT,
        waiting=[*_waiting("ab", arguments={"tenant": None}), *_waiting("c", arguments={"tenant": ""})],
        admitted="ac",
        held={"b": (f"{BY_TENANT} [null]", None)},
        running={f"{BY_TENANT} [null]": 1, f'{BY_TENANT} [""]': 1},
    ),
    Vector(
        name="a key may be made of several arguments",
        tasks={"mail": {"concurrency": Limit(1, key=lambda tenant, host: (tenant, host))}},
        earlier=[Earlier(arguments={"tenant": 1, "host": "x"})],
        waiting=[
            *_waiting("a", arguments={"tenant": 1, "host": "x"}),
            *_waiting("b", arguments={"tenant": 1, "host": "y"}),
            *_waiting("c", arguments={"tenant": 2, "host": "x"}),
        ],
        admitted="bc",
        held={"a": ('concurrency of mail by tenant, host [[1,"x"]]', None)},
        running={
            'concurrency of mail by tenant, host [[1,"x"]]': 1,
            'concurrency of mail by tenant, host [[1,"y"]]': 1,
            'concurrency of mail by tenant, host [[2,"x"]]': 1,
        },
    ),
    Vector(
        name="a rate may be per key",
        tasks={"mail": {"rate": Limit("1/s", key=_tenant)}},
        earlier=[Earlier(arguments={"tenant": 1}, at=-SECOND // 4, running=False)],
        waiting=[
            *_waiting("a", arguments={"tenant": 1}),
            *_waiting("bc", arguments={"tenant": 2}),
        ],
        admitted="b",
        held={"a": (f"{RATE_BY_TENANT} [1]", SECOND * 3 // 4), "c": (f"{RATE_BY_TENANT} [2]", SECOND)},
        next_at={f"{RATE_BY_TENANT} [1]": SECOND * 3 // 4, f"{RATE_BY_TENANT} [2]": SECOND},
        again_at=SECOND * 3 // 4,
    ),
)

_NAMES = (
    Vector(
        name="tasks that give a limit one name share it",
        tasks=SHARED,
        earlier=[Earlier(task="post")],
        waiting=[*_waiting("a"), *_waiting("b", task="post")],
        admitted="a",
        held={"b": ("partner", None)},
        running={"partner": 2},
    ),
    Vector(
        name="jobs of tasks that share a limit start in one order",
        tasks=SHARED,
        waiting=[Waiting("a", due=-1), Waiting("b", task="post", due=-3), Waiting("c", due=-2)],
        admitted="bc",
        held={"a": ("partner", None)},
        running={"partner": 2},
    ),
    Vector(
        name="tasks that share a rate start in turn",
        tasks=SHARED_RATE,
        waiting=[*_waiting("a"), *_waiting("b", task="post")],
        admitted="a",
        held={"b": ("partner", SECOND)},
        next_at={"partner": SECOND},
        again_at=SECOND,
    ),
    Vector(
        name="a start of one task spaces those of another that shares the rate",
        tasks=SHARED_RATE,
        earlier=[Earlier(task="post", at=-SECOND // 2, running=False)],
        waiting=_waiting("a"),
        held={"a": ("partner", SECOND // 2)},
        next_at={"partner": SECOND // 2},
        again_at=SECOND // 2,
    ),
    Vector(
        name="a shared limit may have keys that each task reads from its own arguments",
        tasks=SHARED_BY_KEY,
        earlier=[Earlier(task="post", arguments={"customer": 7})],
        waiting=[*_waiting("a", arguments={"tenant": 7}), *_waiting("b", arguments={"tenant": 8})],
        admitted="b",
        held={"a": ("tenant [7]", None)},
        running={"tenant [7]": 1, "tenant [8]": 1},
    ),
)

_SEVERAL = (
    Vector(
        name="per tenant and in all: the tenant's limit holds first",
        tasks=TENANT_AND_ALL,
        earlier=[Earlier(arguments={"tenant": 1}), Earlier(arguments={"tenant": 1})],
        waiting=[*_waiting("a", arguments={"tenant": 1}), *_waiting("b", arguments={"tenant": 2})],
        admitted="b",
        held={"a": (f"{BY_TENANT} [1]", None)},
        running={f"{BY_TENANT} [1]": 2, f"{BY_TENANT} [2]": 1, MAIL: 3},
    ),
    Vector(
        name="per tenant and in all: the one for all holds a tenant that is below its own",
        tasks=TENANT_AND_ALL,
        earlier=[Earlier(arguments={"tenant": tenant}) for tenant in (1, 2, 3)],
        waiting=_waiting("a", arguments={"tenant": 4}),
        held={"a": (MAIL, None)},
        running={f"{BY_TENANT} [1]": 1, f"{BY_TENANT} [2]": 1, f"{BY_TENANT} [3]": 1, MAIL: 3},
    ),
    Vector(
        name="of several full limits the first declared is named",
        tasks=TENANT_AND_ALL,
        earlier=[Earlier(arguments={"tenant": tenant}) for tenant in (1, 1, 2)],
        waiting=_waiting("a", arguments={"tenant": 1}),
        held={"a": (f"{BY_TENANT} [1]", None)},
        running={f"{BY_TENANT} [1]": 2, f"{BY_TENANT} [2]": 1, MAIL: 3},
    ),
    Vector(
        name="one claim fills the limit for all from several tenants",
        tasks=TENANT_AND_ALL,
        waiting=[
            *_waiting("abc", arguments={"tenant": 1}, due=-3),
            *_waiting("def", arguments={"tenant": 2}, due=-2),
            *_waiting("g", arguments={"tenant": 3}, due=-1),
        ],
        admitted="abd",
        held={
            "c": (f"{BY_TENANT} [1]", None),
            "e": (MAIL, None),
            "f": (MAIL, None),
            "g": (MAIL, None),
        },
        running={f"{BY_TENANT} [1]": 2, f"{BY_TENANT} [2]": 1, MAIL: 3},
    ),
    Vector(
        name="a job that is held takes no permit of its other limits",
        tasks={
            "mail": {"concurrency": [Limit(1, name="partner"), 1]},
            "post": {"concurrency": Limit(1, name="partner")},
        },
        closed={MAIL: MINUTE},
        waiting=[*_waiting("a", due=-1), *_waiting("b", task="post")],
        admitted="b",
        held={"a": (MAIL, MINUTE)},
        running={"partner": 1},
        again_at=MINUTE,
    ),
    Vector(
        name="a job with more limits may be overtaken by one with fewer",
        tasks={
            "mail": {"concurrency": [1, Limit(2, name="partner")]},
            "post": {"concurrency": Limit(2, name="partner")},
        },
        earlier=[Earlier()],
        waiting=[Waiting("a", priority=9), Waiting("b", task="post")],
        admitted="b",
        held={"a": (MAIL, None)},
        running={MAIL: 1, "partner": 2},
    ),
    Vector(
        name="two rates hold together: the shorter first",
        tasks=TWO_RATES,
        earlier=[Earlier(at=-SECOND // 20, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, SECOND // 20)},
        next_at={RATE: SECOND // 20, f"{RATE} (2)": 86_400_000 - SECOND // 20},
        again_at=SECOND // 20,
    ),
    Vector(
        name="two rates hold together: the longer when the shorter has passed",
        tasks=TWO_RATES,
        earlier=[Earlier(at=-SECOND, running=False)],
        waiting=_waiting("a"),
        held={"a": (f"{RATE} (2)", 85_400_000)},
        next_at={f"{RATE} (2)": 85_400_000},
        again_at=85_400_000,
    ),
    Vector(
        name="a start counts against all rates of its task",
        tasks=TWO_RATES,
        waiting=_waiting("a"),
        admitted="a",
        next_at={RATE: SECOND // 10, f"{RATE} (2)": 86_400_000},
        again_at=SECOND // 10,
    ),
    Vector(
        name="with both limits, the concurrency limit holds first",
        tasks=BOTH,
        earlier=[Earlier(at=-9 * SECOND), Earlier(at=-3 * SECOND)],
        waiting=_waiting("a"),
        held={"a": (MAIL, None)},
        running={MAIL: 2},
        next_at={RATE: 3 * SECOND},
    ),
    Vector(
        name="with both limits, a job held by the rate takes no permit",
        tasks=BOTH,
        earlier=[Earlier(at=-SECOND)],
        waiting=_waiting("a"),
        held={"a": (RATE, 5 * SECOND)},
        running={MAIL: 1},
        next_at={RATE: 5 * SECOND},
        again_at=5 * SECOND,
    ),
    Vector(
        name="with both limits, a start takes a permit and delays the next",
        tasks=BOTH,
        waiting=_waiting("ab"),
        admitted="a",
        held={"b": (RATE, 6 * SECOND)},
        running={MAIL: 1},
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="a job that a full limit keeps out does not space the rate",
        tasks={
            "mail": {"concurrency": 1, "rate": Limit("1/s", name="partner")},
            "post": {"rate": Limit("1/s", name="partner")},
        },
        earlier=[Earlier(at=-MINUTE)],
        waiting=[Waiting("a", priority=1), Waiting("b", task="post")],
        admitted="b",
        held={"a": (MAIL, None)},
        running={MAIL: 1},
        next_at={"partner": SECOND},
        again_at=SECOND,
    ),
)

_RATES = (
    Vector(
        name="of ten jobs sent at once one starts now, the next six seconds later",
        tasks=TEN_A_MINUTE,
        waiting=_waiting("abcdefghij"),
        admitted="a",
        held=dict.fromkeys("bcdefghij", (RATE, 6 * SECOND)),
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="a task idle for an hour starts one job, the next an interval later",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-HOUR, running=False)],
        waiting=_waiting("ab"),
        admitted="a",
        held={"b": (RATE, 6 * SECOND)},
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="an interval after the last start a job may start",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-6 * SECOND, running=False)],
        waiting=_waiting("a", held=True),
        admitted="a",
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="a microsecond before the interval ends the job is held",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=1 - 6 * SECOND, running=False)],
        waiting=_waiting("a", held=True),
        held={"a": (RATE, 1)},
        next_at={RATE: 1},
        again_at=1,
    ),
    Vector(
        name="a late start moves all that follow",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-20 * SECOND, running=False), Earlier(at=-5 * SECOND, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, SECOND)},
        next_at={RATE: SECOND},
        again_at=SECOND,
    ),
    Vector(
        name="a period may be longer than a unit",
        tasks={"mail": {"rate": "1/30s"}},
        earlier=[Earlier(at=-10 * SECOND, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, 20 * SECOND)},
        next_at={RATE: 20 * SECOND},
        again_at=20 * SECOND,
    ),
    Vector(
        name="an interval that is no whole number of microseconds is rounded up",
        tasks={"mail": {"rate": "3/s"}},
        earlier=[Earlier(at=-333_333, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, 1)},
        next_at={RATE: 1},
        again_at=1,
    ),
    Vector(
        name="a rate does not limit concurrency",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-18 * SECOND), Earlier(at=-12 * SECOND), Earlier(at=-6 * SECOND)],
        waiting=_waiting("a"),
        admitted="a",
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="a start counts however soon the job ended",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-1, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, 6 * SECOND - 1)},
        next_at={RATE: 6 * SECOND - 1},
        again_at=6 * SECOND - 1,
    ),
    Vector(
        name="of jobs that a rate holds, the first in order starts",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-7 * SECOND, running=False)],
        waiting=[Waiting("a", due=-1, held=True), Waiting("b", due=-2, held=True), Waiting("c", priority=1)],
        admitted="c",
        held={"a": (RATE, 6 * SECOND), "b": (RATE, 6 * SECOND)},
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="a start under a rate schedules the next claim even if no job is held",
        tasks=TEN_A_MINUTE,
        waiting=_waiting("abc"),
        slots=1,
        admitted="a",
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="of several rates the earliest sets the time of the next claim",
        tasks={"mail": {"rate": "1/m"}, "post": {"rate": "1/h"}},
        earlier=[Earlier(at=-SECOND, running=False), Earlier(task="post", at=-SECOND, running=False)],
        waiting=[*_waiting("a", task="post"), *_waiting("b")],
        held={"a": ("rate of post", HOUR - SECOND), "b": (RATE, MINUTE - SECOND)},
        next_at={"rate of post": HOUR - SECOND, RATE: MINUTE - SECOND},
        again_at=MINUTE - SECOND,
    ),
    Vector(
        name="a start that lies a little ahead, by a clock that was set back, is waited for",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=SECOND, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, 7 * SECOND)},
        next_at={RATE: 7 * SECOND},
        again_at=7 * SECOND,
    ),
    Vector(
        name="it is waited for where it lies further ahead than the interval of a quick rate, too",
        tasks={"mail": {"rate": "10/s"}},
        earlier=[Earlier(at=MINUTE, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, MINUTE + SECOND // 10)},
        next_at={RATE: MINUTE + SECOND // 10},
        again_at=MINUTE + SECOND // 10,
    ),
    Vector(
        name="a start that lies far ahead, by a clock that was wrong, is not waited for",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=365 * DAY, running=False)],
        waiting=_waiting("ab"),
        admitted="a",
        held={"b": (RATE, 6 * SECOND)},
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="of a rate slower than a minute, a start is waited for that lies no further ahead than its interval",
        tasks={"mail": {"rate": "1/h"}},
        earlier=[Earlier(at=HOUR, running=False)],
        waiting=_waiting("a"),
        held={"a": (RATE, 2 * HOUR)},
        next_at={RATE: 2 * HOUR},
        again_at=2 * HOUR,
    ),
)

_CHANGED = (
    Vector(
        name="a limit raised at run time lets more in",
        tasks=TWO,
        earlier=[Earlier(), Earlier()],
        overrides={MAIL: "4"},
        waiting=_waiting("abc", held=True),
        admitted="ab",
        held={"c": (MAIL, None)},
        running={MAIL: 4},
    ),
    Vector(
        name="a limit lowered below the running count admits no job and stops none",
        tasks={"mail": {"concurrency": 20}},
        earlier=[Earlier()] * 5,
        overrides={MAIL: "2"},
        waiting=_waiting("a"),
        held={"a": (MAIL, None)},
        running={MAIL: 5},
    ),
    Vector(
        name="a limit lowered to the running count is full",
        tasks={"mail": {"concurrency": 20}},
        earlier=[Earlier()] * 3,
        overrides={MAIL: "3"},
        waiting=_waiting("a"),
        held={"a": (MAIL, None)},
        running={MAIL: 3},
    ),
    Vector(
        name="once enough ended, the lowered limit admits jobs again",
        tasks={"mail": {"concurrency": 20}},
        earlier=[Earlier(), *[Earlier(running=False)] * 4],
        overrides={MAIL: "2"},
        waiting=_waiting("ab", held=True),
        admitted="a",
        held={"b": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="a limit lowered in the code holds in the same way",
        tasks={"mail": {"concurrency": 1}},
        earlier=[Earlier(), Earlier()],
        waiting=_waiting("a"),
        held={"a": (MAIL, None)},
        running={MAIL: 2},
    ),
    Vector(
        name="jobs that a limit held start when the code has it no more",
        tasks=PLAIN,
        earlier=[Earlier(), Earlier()],
        waiting=_waiting("abc", held=True),
        admitted="abc",
    ),
    Vector(
        name="an override set for a name holds for every task that shares it",
        tasks=SHARED,
        overrides={"partner": "1"},
        waiting=[*_waiting("a"), *_waiting("b", task="post")],
        admitted="a",
        held={"b": ("partner", None)},
        running={"partner": 1},
    ),
    Vector(
        name="an override set for a limit with keys holds for each key",
        tasks=EACH_TENANT,
        overrides={BY_TENANT: "2"},
        waiting=[*_waiting("abc", arguments={"tenant": 1}), *_waiting("d", arguments={"tenant": 2})],
        admitted="abd",
        held={"c": (f"{BY_TENANT} [1]", None)},
        running={f"{BY_TENANT} [1]": 2, f"{BY_TENANT} [2]": 1},
    ),
    Vector(
        name="a faster rate holds at once: the old interval need not pass",
        tasks={"mail": {"rate": "1/10m"}},
        earlier=[Earlier(at=-2 * SECOND, running=False)],
        overrides={RATE: "1/s"},
        waiting=_waiting("ab", held=True),
        admitted="a",
        held={"b": (RATE, SECOND)},
        next_at={RATE: SECOND},
        again_at=SECOND,
    ),
    Vector(
        name="a slower rate holds at once, from the last start",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-10 * SECOND, running=False)],
        overrides={RATE: "1/m"},
        waiting=_waiting("a"),
        held={"a": (RATE, 50 * SECOND)},
        next_at={RATE: 50 * SECOND},
        again_at=50 * SECOND,
    ),
    Vector(
        name="an override set when the limit was of the other kind does not count",
        tasks={"mail": {"concurrency": Limit(2, name="partner")}},
        overrides={"partner": "1/h"},
        waiting=_waiting("abc"),
        admitted="ab",
        held={"c": ("partner", None)},
        running={"partner": 2},
    ),
    Vector(
        name="an override of an undeclared limit holds no job",
        tasks=PLAIN,
        overrides={MAIL: "1"},
        waiting=_waiting("ab"),
        admitted="ab",
    ),
)

_CLOSED = (
    Vector(
        name="a cooldown holds all jobs of a rate until it ends",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-MINUTE, running=False)],
        closed={RATE: 30 * SECOND},
        waiting=_waiting("ab"),
        held={"a": (RATE, 30 * SECOND), "b": (RATE, 30 * SECOND)},
        next_at={RATE: 30 * SECOND},
        again_at=30 * SECOND,
    ),
    Vector(
        name="when the cooldown ends one job starts, and the rest follow at the rate",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-MINUTE, running=False)],
        closed={RATE: 0},
        waiting=_waiting("ab", held=True),
        admitted="a",
        held={"b": (RATE, 6 * SECOND)},
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="a start that lies far ahead is waited for where the cooldown lasts until then",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=HOUR, running=False)],
        closed={RATE: HOUR},
        waiting=_waiting("a"),
        held={"a": (RATE, HOUR + 6 * SECOND)},
        next_at={RATE: HOUR + 6 * SECOND},
        again_at=HOUR + 6 * SECOND,
    ),
    Vector(
        name="a past cooldown has no effect",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-10 * SECOND, running=False)],
        closed={RATE: -HOUR},
        waiting=_waiting("a"),
        admitted="a",
        next_at={RATE: 6 * SECOND},
        again_at=6 * SECOND,
    ),
    Vector(
        name="where the interval ends later than the cooldown, the interval holds",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-SECOND, running=False)],
        closed={RATE: 2 * SECOND},
        waiting=_waiting("a"),
        held={"a": (RATE, 5 * SECOND)},
        next_at={RATE: 5 * SECOND},
        again_at=5 * SECOND,
    ),
    Vector(
        name="where the cooldown ends later than the interval, the cooldown holds",
        tasks=TEN_A_MINUTE,
        earlier=[Earlier(at=-SECOND, running=False)],
        closed={RATE: 8 * SECOND},
        waiting=_waiting("a"),
        held={"a": (RATE, 8 * SECOND)},
        next_at={RATE: 8 * SECOND},
        again_at=8 * SECOND,
    ),
    Vector(
        name="a cooldown of one key does not affect the others",
        tasks={"mail": {"rate": Limit("1/s", key=_tenant)}},
        closed={f"{RATE_BY_TENANT} [1]": MINUTE},
        waiting=[*_waiting("a", arguments={"tenant": 1}), *_waiting("b", arguments={"tenant": 2})],
        admitted="b",
        held={"a": (f"{RATE_BY_TENANT} [1]", MINUTE)},
        next_at={f"{RATE_BY_TENANT} [1]": MINUTE, f"{RATE_BY_TENANT} [2]": SECOND},
        again_at=SECOND,
    ),
    Vector(
        name="a cooldown of a shared limit holds the jobs of every task",
        tasks=SHARED_RATE,
        closed={"partner": MINUTE},
        waiting=[*_waiting("a"), *_waiting("b", task="post")],
        held={"a": ("partner", MINUTE), "b": ("partner", MINUTE)},
        next_at={"partner": MINUTE},
        again_at=MINUTE,
    ),
    Vector(
        name="a concurrency limit can have a cooldown too",
        tasks=TWO,
        earlier=[Earlier()],
        closed={MAIL: MINUTE},
        waiting=_waiting("a"),
        held={"a": (MAIL, MINUTE)},
        running={MAIL: 1},
        again_at=MINUTE,
    ),
    Vector(
        name="a full limit in cooldown waits for a job to end",
        tasks=TWO,
        earlier=[Earlier(), Earlier()],
        closed={MAIL: MINUTE},
        waiting=_waiting("a"),
        held={"a": (MAIL, None)},
        running={MAIL: 2},
    ),
)

VECTORS: tuple[Vector, ...] = _CONCURRENCY + _ORDER + _KEYS + _NAMES + _SEVERAL + _RATES + _CHANGED + _CLOSED
"""Every factor in admission, alone and in combination."""
