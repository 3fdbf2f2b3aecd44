"""Claims under limits: rounds, in which rooms are opened and jobs claimed, step by step.

A round is a few transactions, so that none waits for a room while it holds another out of order: those that open rooms take
what nobody has locked, those that claim lock the rooms of their candidates in one order and wait for them.
"""

from __future__ import annotations

from functools import partial

from rota.clock import Micros
from rota.model import Ask, Claimed, Places, Round
from rota.rules.instances import Instance
from rota.stores.base import Limits
from rota.stores.claiming import claim, until_room
from rota.stores.database import Database
from rota.stores.measuring import Asked
from rota.stores.opening import open_rooms
from rota.stores.rounds import OPENINGS, STEPS, WIDER


def admit_jobs(database: Database, ask: Ask, limits: Limits, now: Micros | None) -> Round:
    """`Store.admit`. An error may come after a transaction that claimed: the worker gets to `reconcile` then, as after any."""
    asked = Asked(ask, limits, list(limits.sizes({})), now)
    if database.looks_first:
        opening = database.read(*asked.next_opening)  # before the look at what is due, so that no moment falls between them
        if not _anything(database, asked):
            return Round([], {}, 0, False, False, until_room(opening))
    claims: list[Claimed] = []
    places: dict[str, Places] = {}
    held, opened, wider = 0, 0, dict[Instance, int]()
    more, mixed, reserved, elsewhere, next_in = True, False, False, False, None
    for _ in range(STEPS):
        step = database.decide(partial(claim, asked, len(claims), mixed, opened < OPENINGS))
        if step.due:
            opened, next_in = opened + 1, 0
            elsewhere |= database.decide(partial(open_rooms, asked, wider))
            continue
        claims += step.claimed
        places.update(step.places)
        held += step.held
        mixed |= step.mixed
        reserved |= step.reserved
        next_in = step.next_in
        for room in step.diverted:
            wider[room] = wider.get(room, 1) * WIDER
        if step.over and not (step.diverted and opened < OPENINGS):
            more = elsewhere
            break
    claims.sort(key=lambda job: (-job.priority, job.due, job.id))  # a room that was opened in between may let greater ones in
    return Round(claims, places, held, reserved, more, next_in)


def _anything(database: Database, asked: Asked) -> bool:
    """Whether there is anything to claim or to open, found without a lock."""
    queues = list(asked.ask.queues)
    return bool((queues and database.read("peek", {"queues": queues})) or database.read(*asked.rooms_due))
