"""What the documentation promises of dependencies, sequences and gathers, in plain Python and without the stores' code.

A store releases and cancels followers some time after their parents end. The model does not predict when: `may_become`
lists what a store may do to a job on its own, and `overdue` what it must have done once `promote` has nothing left.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from rota.model import State


@dataclass
class Edge:
    parent: Node = field(repr=False)
    strict: bool
    outcome: State | None = None
    result: str | None = None

    def copy_outcome(self) -> None:
        """Take the parent's current outcome. A parent that is gone leaves its kept one, if it has one."""
        if self.parent.stored:
            self.outcome = self.parent.state if self.parent.state.final else None
            self.result = self.parent.result
        elif self.parent.kept is not None:
            self.outcome, self.result = self.parent.kept


@dataclass(eq=False)
class Node:
    id: str
    sequence: str | None = None
    state: State = State.QUEUED
    stored: bool = True
    result: str | None = None
    kept: tuple[State, str | None] | None = None
    """How it had ended when it was last retried or removed with followers."""
    parents: list[Edge] = field(default_factory=list)
    steps: dict[str, list[Edge]] = field(default_factory=dict)
    backoff: bool = False
    """Whether it is scheduled for a time, and not for other jobs."""
    cancelling: bool = False
    abandoned: bool = False
    """Whether the job that gathered it was cancelled, or asked to stop, since the last settlement."""
    must_stop: bool = False
    """Whether that job ended as cancelled, and has not been retried since."""

    @property
    def children(self) -> list[Edge]:
        return [edge for edges in self.steps.values() for edge in edges]

    @property
    def edges(self) -> list[Edge]:
        return self.parents + self.children

    @property
    def current_edges(self) -> list[Edge]:
        """The edges that it has not gone on from."""
        groups = [self.parents, *self.steps.values()]
        unfinished = [edges for edges in groups[1:-1] if any(edge.outcome is None for edge in edges)]
        return [edge for edges in (*unfinished, groups[-1]) for edge in edges]


class Graph:
    def __init__(self) -> None:
        self.nodes: dict[str, Node] = {}
        self._line: list[Node] = []
        """The unfinished jobs of all sequences, in the order in which they joined."""

    def stored(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.stored]

    def add(self, id: str, parents: Iterable[tuple[str, bool]] = (), sequence: str | None = None) -> Node:
        node = self.nodes[id] = Node(id, sequence, parents=[Edge(self.nodes[parent], strict) for parent, strict in parents])
        self._wait([node])
        return node

    def gather(self, node: Node, name: str, children: Iterable[str]) -> None:
        if name not in node.steps:
            node.steps[name] = [Edge(self.add(child), strict=False) for child in children]

    def end(self, node: Node, state: State, result: str | None = None) -> None:
        for edge in node.children:
            if edge.outcome is None and (node.cancelling or state is State.CANCELLED):
                edge.parent.abandoned, edge.parent.must_stop = True, state is State.CANCELLED
        node.state, node.result, node.cancelling, node.must_stop = state, result, False, False
        self._line = [other for other in self._line if other is not node]
        for other in self.nodes.values():
            for edge in other.edges:
                if edge.parent is node and edge.outcome is None:
                    edge.copy_outcome()

    def interrupt(self, node: Node, state: State, *, backoff: bool = False) -> None:
        """End an attempt, but not the job, unless its cancellation was requested."""
        if node.cancelling:
            self.end(node, State.CANCELLED)
        else:
            node.state, node.backoff = state, backoff

    def cancel(self, node: Node) -> None:
        if node.state is State.RUNNING:
            node.cancelling = True
        elif not node.state.final:
            self.end(node, State.CANCELLED)

    def delete(self, node: Node) -> None:
        if node.state is not State.RUNNING:
            self._keep(node)
            self.cancel(node)
            node.stored = False
            self._forget()

    def retry(self, nodes: Iterable[Node]) -> None:
        todo = [node for node in nodes if node.state.final]
        for node in todo:  # grows
            self._keep(node)
            if node.state is State.SUCCEEDED:
                node.steps = {}
            node.state, node.result, node.backoff = State.QUEUED, None, False
            for edge in node.children:
                child = edge.parent
                child.must_stop = False
                if child.stored and child.state in (State.FAILED, State.CANCELLED) and child not in todo:
                    todo.append(child)
        self._forget()
        self._wait(sorted(todo, key=lambda node: node.id))
        for edge in (edge for node in todo for edge in node.children):
            if not edge.parent.stored and edge.outcome is not State.SUCCEEDED:
                edge.outcome = State.CANCELLED
        reopened = [
            (node, edge)
            for node in self.stored()
            if not node.state.final and node.state is not State.RUNNING
            for edge in node.current_edges
            if edge.parent in todo and not ((node.sequence or self._followed(node)) and self._behind(edge.parent))
        ]
        for node, edge in reopened:
            if edge.outcome is not None:
                edge.copy_outcome()
                node.state, node.backoff = State.SCHEDULED, False

    def may_become(self, node: Node) -> set[State]:
        """Return the states to which a store may move this job without being asked."""
        if node.state.final or node.state is State.RUNNING:
            return set()
        states = {State.CANCELLED} if node.abandoned or self._doomed(node) else set()
        if node.state is State.SCHEDULED and (node.backoff or self._ready(node)):
            states.add(State.QUEUED)
        return states

    def overdue(self, node: Node) -> bool:
        """Return whether a settled store must have released, cancelled or stopped this job."""
        if node.state.final:
            return False
        if node.must_stop and not node.cancelling:
            return True
        return node.state is State.SCHEDULED and (node.backoff or self._doomed(node) or self._ready(node))

    def _wait(self, nodes: list[Node]) -> None:
        for node in nodes:
            for edge in node.edges:
                edge.copy_outcome()
            if node.sequence:
                self._line.append(node)
            if node.edges or node.sequence:
                node.state = State.SCHEDULED

    def _followed(self, node: Node) -> bool:
        return any(edge.parent is node for other in self.stored() for edge in other.edges)

    def _keep(self, node: Node) -> None:
        if node.state.final and self._followed(node):
            node.kept = (node.state, node.result)

    def _forget(self) -> None:
        for node in self.nodes.values():
            if node.kept is not None and not self._followed(node):
                node.kept = None

    def _behind(self, node: Node) -> bool:
        first = next((other for other in self._line if other.sequence == node.sequence), node)
        return first is not node or any(edge.outcome is None and self._behind(edge.parent) for edge in node.parents)

    def _doomed(self, node: Node) -> bool:
        return any(edge.strict and edge.outcome in (State.FAILED, State.CANCELLED) for edge in node.parents)

    def _ready(self, node: Node) -> bool:
        first = next((other for other in self._line if other.sequence == node.sequence), node)
        return first is node and all(edge.outcome for edge in node.edges) and not self._doomed(node)
