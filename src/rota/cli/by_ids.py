"""Changing jobs that are named by their ids: what became of each, in a line or a record."""

from __future__ import annotations

from collections.abc import Sequence

import click

from rota.app import Rota
from rota.cli.records import changed_record, write_json
from rota.cli.saying import say
from rota.cli.sweep import DONE, Wanted
from rota.ids import is_id
from rota.model import FINAL, MOVES, Changed, Move, State


def change_by_ids(ctx: click.Context, app: Rota, wanted: Wanted, ids: Sequence[str], dry_run: bool, as_json: bool) -> None:
    """Change these jobs, or only say what would become of each. Ends with status 1 where one was refused."""
    if dry_run:
        _tell_only(app, wanted.move, ids, as_json)
        return
    changed = wanted.by_ids(app, ids)
    if as_json:
        write_json({"changed": [changed_record(each) for each in changed], "next": None})
    else:
        for each in changed:
            say(f"{each.id}  {_became(wanted.move, each)}", err=_refused(wanted.move, each))
    if any(_refused(wanted.move, each) for each in changed):
        ctx.exit(1)


def _tell_only(app: Rota, move: Move, ids: Sequence[str], as_json: bool) -> None:
    there = {row.id: row.state for row in app.store.get([id for id in ids if is_id(id)])}
    able = [id for id in ids if id in there and there[id] in MOVES[move]]
    if as_json:
        numbers = {state.value: sum(1 for id in able if there[id] is state) for state in State}
        write_json({"dry_run": True, "jobs": numbers, "total": len(able)})
        return
    for id in ids:
        is_now = f"is {there[id]}" if id in there else "there is no such job"
        say(f"{id}  {f'would be {DONE[move]}' if id in able else 'would stay'} ({is_now})")


def _refused(move: Move, changed: Changed) -> bool:
    if changed.before is None:
        return True
    match move:
        case Move.RETRY:
            return changed.before is State.RUNNING or changed.after is not State.QUEUED
        case Move.CANCEL:
            return changed.before in FINAL
        case Move.EDIT:
            return changed.before not in MOVES[Move.EDIT]
        case _:
            return changed.after is not None


def _became(move: Move, changed: Changed) -> str:
    if changed.before is None:
        return "there is no such job: it never existed, was deleted, or its time in the history ended"
    if not _refused(move, changed):
        asked = move is Move.CANCEL and changed.after is State.RUNNING
        if move is Move.EDIT:
            return f"edited (was {changed.before}, is {changed.after})"
        return "is running: its worker was asked to stop it" if asked else f"{DONE[move]} (was {changed.before})"
    if move is Move.CANCEL:
        return f"was {changed.before} already: nothing to cancel"
    if changed.before is State.RUNNING:
        return f"is running, so it cannot be {DONE[move]}: cancel it first, or wait for it"
    if move is Move.EDIT:
        return f"is {changed.before}, so it cannot be edited: retry it first, or enqueue another"
    return f"is {changed.before} and cannot be {DONE[move]}: another unfinished job has its key"
