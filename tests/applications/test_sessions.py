"""Generated senders and operators lose no message that is posted to a key. `World` cannot follow the jobs that these start."""

from __future__ import annotations

import random
import sqlite3
from contextlib import closing, suppress
from typing import Any

import pytest

from applications.test_applications import blocks
from rota import Abandon, MoveRefused, Rota, WaitTimeout, current_job
from rota.testing import Clock, drain_through

KEYS = ("ada", "bo")


class Sessions:
    """A message is a number, which is also its id. A job reads a few, and may fail or get another as it ends."""

    def __init__(self, app: Rota, seed: int) -> None:
        self.app, self.random = app, random.Random(seed)
        self.keys = {f"{key} {seed}": list[int]() for key in KEYS}
        """The messages that each key has accepted."""
        self.read: dict[str, list[int]] = {key: [] for key in self.keys}
        keep = self.random.choice([0, None])
        self.task = app.task(name=f"session {seed}", keep_succeeded=keep, keep_failed=None, keep_cancelled=None)(self.serve)

    def serve(self, key: str, reads: int, ending: str) -> None:
        job = current_job()
        with suppress(WaitTimeout):
            for _ in range(reads):
                number = job.receive_next("n", int, timeout=10)
                job.step(f"read {number}", self.read[key].append, number)
        if ending == "fail":
            raise Abandon("no")
        if ending == "late":
            job.step("close", self.post, key)
        if ending == "continue":
            job.continue_as_new(key, 1, "ok")

    def post(self, key: str, connection: Any = None) -> None:
        rng = self.random
        number = len(self.keys[key])
        args = key, rng.randint(1, 3), rng.choice(["ok", "ok", "late", "continue", "fail"])
        task = self.task.using(key=key, connection=connection, expires=rng.choice([None, None, 15]))
        assert task.post("n", number, str(number), args=args) is not None
        self.keys[key].append(number)

    def act(self, verb: str, key: str) -> None:
        if verb == "post" or (verb in ("commit", "rollback") and not self.app.store.url.startswith("sqlite")):
            self.post(key)
        elif verb in ("commit", "rollback"):
            with closing(sqlite3.connect(self.app.store.url.removeprefix("sqlite:///"))) as connection:
                self.post(key, connection)
                getattr(connection, verb)()
            del self.keys[key][len(self.keys[key]) - (verb == "rollback") :]
        elif verb == "repeat" and self.keys[key]:
            number = self.random.choice(self.keys[key])
            assert self.task.using(key=key).post("n", number, str(number), args=(key, 1, "ok")) is None
        elif verb == "cancel":
            for job in self.app.jobs(key=key)[:1]:
                with suppress(MoveRefused):
                    job.cancel()
        elif verb == "purge":
            self.app.purge()
        elif verb == "run":
            self.app.run_one()
        elif verb == "wait":
            drain_through(self.app, 12)
        elif verb == "jump":
            self.app.clock.move(20)

    def check(self) -> None:
        verbs = ["post"] * 4 + ["run"] * 3 + ["commit", "rollback", "repeat", "repeat", "cancel", "purge", "wait", "jump"]
        for verb in self.random.choices(verbs, k=30):
            self.act(verb, self.random.choice(list(self.keys)))
        drain_through(self.app, 1000)
        for key, accepted in self.keys.items():
            left = []
            for job in self.app.jobs(key=key):
                unread = [int(link.result) for link in self.app.store.unread_messages(job.id, 100)]
                warned = any(step.kind == "warning" for step in job.steps())
                assert (job.status.final, warned) == (True, bool(unread))
                assert not unread or job.status != "succeeded"
                left += unread
            assert (sorted(self.read[key] + left), self.read[key]) == (accepted, sorted(self.read[key])), key


@pytest.mark.all_stores
@pytest.mark.parametrize("seeds", blocks(4, quick=4, slow=4, full=32))
def test_each_message_is_read_once_in_order_or_left_with_a_warning(store_url: str, seeds: range) -> None:
    with Rota(store_url, clock=Clock(), history=False) as app:
        for seed in seeds:
            Sessions(app, seed).check()
