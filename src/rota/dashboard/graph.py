"""Lays out a job's graph for its SVG: parents above their followers."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

import msgspec

from rota.admin.dependencies.graph import Graph, Node
from rota.dashboard.formats import percent, plural
from rota.model import JobRow, Progress, State

BOX_WIDTH, BOX_HEIGHT = 184, 58
_GAP_X, _GAP_Y, _MARGIN = 14, 34, 4
_DETOUR = 14
"""How far beside the boxes an edge runs that would otherwise cross one."""
_LABEL_LENGTH, _DETAIL_LENGTH = 20, 28


@dataclass(frozen=True)
class Box:
    """A node as it is drawn."""

    x: int
    y: int
    id: str
    stored: bool
    tone: State
    label: str
    detail: str
    title: str
    share: float | None


@dataclass(frozen=True)
class Drawing:
    """The boxes of a graph, and the path of each edge."""

    width: int
    height: int
    boxes: list[Box]
    paths: list[str]
    cut: bool
    box_width: int = BOX_WIDTH
    box_height: int = BOX_HEIGHT


def draw(graph: Graph) -> Drawing:
    widest = max(map(len, graph.rows))
    width = widest * (BOX_WIDTH + _GAP_X) - _GAP_X + 2 * (_DETOUR + _MARGIN)
    boxes: dict[Node, Box] = {}
    for number, row in enumerate(graph.rows):
        left = (width - len(row) * (BOX_WIDTH + _GAP_X) + _GAP_X) // 2
        for index, node in enumerate(row):
            boxes[node] = _box(node, left + index * (BOX_WIDTH + _GAP_X), _MARGIN + number * (BOX_HEIGHT + _GAP_Y))
    height = len(graph.rows) * (BOX_HEIGHT + _GAP_Y) - _GAP_Y + 2 * _MARGIN
    drawn = list(boxes.values())
    return Drawing(width, height, drawn, [_path(boxes[one], boxes[other], drawn) for one, other in graph.edges], graph.cut)


def progress_of(job: JobRow) -> Progress | None:
    try:
        return None if job.progress is None else msgspec.json.decode(job.progress, type=Progress)
    except (msgspec.MsgspecError, RecursionError):
        return None


class _Summary(NamedTuple):
    """What a box shows of the state of its jobs."""

    tone: State
    detail: str
    title: str
    share: float | None


def _box(node: Node, x: int, y: int) -> Box:
    tasks = list(dict.fromkeys(member.task or "no longer stored" for member in node.members))
    name = tasks[0] if len(tasks) == 1 else plural(len(tasks), "task")
    summary = _group_summary(node, name) if node.counts.total > 1 else _job_summary(node, name)
    first = node.members[0]
    return Box(
        x,
        y,
        id=first.id,
        stored=first.row is not None,
        tone=summary.tone,
        label=_label(name),
        detail=summary.detail,
        title=summary.title,
        share=summary.share,
    )


def _group_summary(node: Node, name: str) -> _Summary:
    counts = node.counts
    total = f"{counts.total:,}+" if node.partial else f"{counts.total:,}"
    failed = f", {counts.failed:,} not" if counts.failed else ""
    detail = f"{counts.succeeded:,} of {total} succeeded{failed}"
    if len(detail) > _DETAIL_LENGTH:
        detail = f"{counts.succeeded:,} of {total}{failed}"
    tone = node.members[0].state
    if tone is State.SUCCEEDED and counts.succeeded < counts.total:  # only the first jobs of the group were read
        tone = State.FAILED if counts.failed else State.QUEUED
    title = f"{name}: {total} jobs, {counts.succeeded:,} succeeded, {counts.failed:,} failed or cancelled"
    return _Summary(tone, detail, title, share=1 - counts.open / counts.total)


def _job_summary(node: Node, name: str) -> _Summary:
    job = node.members[0]
    share = None
    if job.row is not None and job.state is State.RUNNING and (progress := progress_of(job.row)) is not None:
        share = progress.share
    if job.row is not None and job.row.blocked:
        detail = f"Waits for {plural(job.row.waits)}" if job.row.waits else "Waits for a signal"
    elif share is not None:
        detail = f"{job.state.capitalize()}, {percent(share)}"
    else:
        detail = job.state.capitalize()
    return _Summary(job.state, detail, f"{name} {job.id[-8:]}: {detail}", share)


def _label(name: str) -> str:
    """Shorten a task's name to fit a box: drop its modules from the left, then its first letters. The title has all of it."""
    while len(name) > _LABEL_LENGTH and "." in name:
        name = name.partition(".")[2]
    return name if len(name) <= _LABEL_LENGTH else f"…{name[1 - _LABEL_LENGTH :]}"


def _path(parent: Box, follower: Box, boxes: list[Box]) -> str:
    x1, y1, x2, y2 = parent.x + BOX_WIDTH // 2, parent.y + BOX_HEIGHT, follower.x + BOX_WIDTH // 2, follower.y
    half = _GAP_Y // 2
    between = [box.x for box in boxes if parent.y < box.y < follower.y]
    if not between:
        return f"M{x1} {y1}C{x1} {y1 + half} {x2} {y2 - half} {x2} {y2}"
    side = max(between) + BOX_WIDTH + _DETOUR if x1 >= x2 else min(between) - _DETOUR
    return (
        f"M{x1} {y1}C{x1} {y1 + half} {side} {y1 + half} {side} {y1 + _GAP_Y}V{y2 - _GAP_Y}"
        f"C{side} {y2 - half} {x2} {y2 - half} {x2} {y2}"
    )
