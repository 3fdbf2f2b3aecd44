"""A program written against 0.10.0. It adds a held job that its rate has passed over to that of 0.9.0."""

from __future__ import annotations

from released.programs import v0_9_0
from rota import State


class Program(v0_9_0.Program):
    def fill(self) -> dict[str, str]:
        """Also leave a job that stays held because it expires before its start time, beside the job that got that time."""
        ids = super().fill()
        self.app.resume("*")
        dial = self.dial.using(queue="west")
        started = dial.enqueue("west")
        expiring, lasting = dial.using(expires=0.19).enqueue("west"), dial.enqueue("west")
        assert self.claim_at("west", 0) == [started.id]
        assert self.claim_at("west", 150) == [lasting.id]
        assert expiring.refresh().status is State.HELD
        self.app.pause("*")
        return ids | {"west_started": started.id, "west_expiring": expiring.id, "west_lasting": lasting.id}
