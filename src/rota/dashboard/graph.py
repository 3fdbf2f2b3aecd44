"""Lays out a job's graph for its SVG: parents above their followers."""

from __future__ import annotations

from dataclasses import dataclass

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


def _box(node: Node, x: int, y: int) -> Box:
    first, counts = node.members[0], node.counts
    tasks = list(dict.fromkeys(member.task or "no longer stored" for member in node.members))
    name, tone = tasks[0] if len(tasks) == 1 else plural(len(tasks), "task"), first.state
    share: float | None
    if counts.total > 1:
        total, failed = f"{counts.total:,}{'+' if node.partial else ''}", f", {counts.failed:,} not" if counts.failed else ""
        detail, share = f"{counts.succeeded:,} of {total} succeeded{failed}", 1 - counts.open / counts.total
        if len(detail) > _DETAIL_LENGTH:
            detail = detail.replace(" succeeded", "")
        if tone is State.SUCCEEDED and counts.succeeded < counts.total:  # only the first jobs of the group were read
            tone = State.FAILED if counts.failed else State.QUEUED
        title = f"{name}: {total} jobs, {counts.succeeded:,} succeeded, {counts.failed:,} failed or cancelled"
    else:
        progress = progress_of(first.row) if first.row is not None and first.state is State.RUNNING else None
        share = None if progress is None else progress.share
        detail = first.state.capitalize() + ("" if share is None else f", {percent(share)}")
        if first.row is not None and first.row.blocked:
            detail = f"Waits for {plural(first.row.waits) if first.row.waits else 'a signal'}"
        title = f"{name} {first.id[-8:]}: {detail}"
    while len(name) > _LABEL_LENGTH and "." in name:  # the title has the module
        name = name.partition(".")[2]
    label = name if len(name) <= _LABEL_LENGTH else f"…{name[1 - _LABEL_LENGTH :]}"
    return Box(x, y, first.id, first.row is not None, tone, label, detail, title, share)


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
