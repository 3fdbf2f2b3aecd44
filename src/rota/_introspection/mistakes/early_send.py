"""Finds a job, signal or message that a task sends before it opens its transaction."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Sequence
from logging import Logger
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import NamedTuple

from rota._introspection.mistakes.functions import LOCAL, UNDEFINED, Function, evaluated, method_name

Predicate = Callable[[object], bool]

_ENQUEUES = frozenset({"enqueue", "aenqueue", "enqueue_many", "aenqueue_many"})
SENDS = _ENQUEUES | {"send", "asend", "signal", "asignal", "post", "apost"}
_WAITS = frozenset(
    {"wait", "await_", "result", "aresult", "stream", "astream", "wait_any", "await_any"}
    | {"receive", "areceive", "receive_next", "areceive_next"}
)
_EXITS = (ast.Return, ast.Raise, ast.Continue, ast.Break)
_CONDITIONAL = (ast.If, ast.Match, ast.For, ast.AsyncFor, ast.While, ast.ListComp, ast.ExceptHandler)
_TRUSTED = sys.stdlib_module_names | {"rota"}
"""The packages whose functions open no transaction by themselves."""
_PLAIN_TYPES = (str, bytes, int, float, bool, list, set, Logger)
_PLAIN_METHODS = frozenset({*dir(str), *dir(list), *dir(dict), *dir(set), "progress"})
"""The methods of a local variable that are taken to be Python's or Rota's."""


class EarlySend(NamedTuple):
    line: int
    opening: str
    """The call that opens the transaction, as it is written."""


def early_send(
    function: Function, is_transaction: Predicate, is_sender: Predicate, hooks: Sequence[object], *, is_complete: bool
) -> EarlySend | None:
    """Return a send from which the function goes on to its first `get()`, unless one of the hooks may open the transaction.

    `is_sender` recognizes the app and its tasks. Another app's jobs may be unable to join the transaction. Until the app
    `is_complete`, an undefined name counts as one of its tasks.
    """
    if function.definition is None:
        return None
    search = _Search(function, is_transaction, is_sender, is_complete)
    if not any(search.is_unknown(hook, set()) for hook in hooks):
        search.follow(function.definition.body, _Path())
    return search.found


class _Path(NamedTuple):
    """What has happened on the way to a statement."""

    sent_in: int | None = None
    """The line of a send."""
    is_certain: bool = True
    """Whether every way to the statement has that send."""
    handle: str | None = None
    """The variable that has the sent job."""
    may_be_open: bool = False
    """Whether the transaction may be open already, so that a send would join it."""


class _Search:
    def __init__(self, function: Function, is_transaction: Predicate, is_sender: Predicate, is_complete: bool) -> None:
        self.found: EarlySend | None = None
        self._function = function
        self._is_transaction = is_transaction
        self._is_sender = is_sender
        self._is_complete = is_complete
        self._senders: set[str] = set()
        """The variables that have a job or a task of the app, as after `job = app.get(id)`."""

    def follow(self, statements: Sequence[ast.stmt], path: _Path) -> _Path:
        """Return the path after these statements."""
        for statement in statements:
            match statement:
                case ast.If(head, body, orelse):
                    path = self._branch([body, orelse], self._after(head, path))
                case ast.For(_, head, body, orelse) | ast.AsyncFor(_, head, body, orelse) | ast.While(head, body, orelse):
                    path = self._after(head, path)
                    # A condition may leave a send to a later round, which finds the transaction open.
                    has_condition = any(isinstance(node, _CONDITIONAL) for each in body for node in ast.walk(each))
                    if has_condition and any(self._may_open(each, self._function, set()) for each in body):
                        path = path._replace(may_be_open=True)
                    path = self._branch([body, orelse], path)
                case ast.Match(head, cases):
                    path = self._branch([[], *(each.body for each in cases)], self._after(head, path))
                case ast.Try(body, handlers, orelse, last) | ast.TryStar(body, handlers, orelse, last):
                    # A handler may run after any part of the body.
                    is_open = path.may_be_open or any(self._may_open(each, self._function, set()) for each in body)
                    tried = self.follow([*body, *orelse], path)
                    self._branch([each.body for each in handlers], path._replace(may_be_open=is_open))
                    may_be_open = is_open or any(self._may_open(each, self._function, set()) for each in handlers)
                    path = self.follow(last, tried._replace(may_be_open=tried.may_be_open or may_be_open))
                case ast.With(items, body) | ast.AsyncWith(items, body):
                    for item in items:
                        path = self._after(item.context_expr, path)
                    has_own_scope = any(method_name(each.context_expr) == "within" for each in items)
                    path = self.follow(body, _Path(may_be_open=True) if has_own_scope else path)
                case _:
                    path = self._after(statement, path)
                    if isinstance(statement, _EXITS):
                        path = _Path(may_be_open=path.may_be_open)
        return path

    def _branch(self, branches: Sequence[Sequence[ast.stmt]], path: _Path) -> _Path:
        """Follow alternative blocks, and return the path after them.

        A conditional send counts only if no later condition can avoid `get()`, because the two conditions may be the same.
        """
        entering = path if path.is_certain else path._replace(sent_in=None)
        ends = [(self.follow(each, entering), each) for each in branches]
        going_on = [end for end, block in ends if not (block and isinstance(block[-1], ast.Return | ast.Raise))]
        may_be_open = any(end.may_be_open for end in going_on)
        if path.sent_in is not None:
            statements = [statement for block in branches for statement in block]
            if any(self._ends_send(each, path) or self._opening(each) for each in statements):
                return _Path(may_be_open=may_be_open)
            return path._replace(may_be_open=may_be_open)
        for end, block in ends:
            if end.sent_in is not None and not any(map(self._may_leave, block)):
                return end._replace(is_certain=False, may_be_open=may_be_open)
        return _Path(may_be_open=may_be_open)

    def _may_leave(self, statement: ast.AST) -> bool:
        """Return whether a statement has an exit, or a call that may serve only to raise, such as `require(paid)`."""
        for node in evaluated(statement):
            match node:
                case ast.Return() | ast.Raise() | ast.Continue() | ast.Break() | ast.Assert():
                    return True
                case ast.Expr(ast.Call(callee) | ast.Await(ast.Call(callee))) if self._send(node) is None:
                    if not _is_plain(self._function.root(callee)) or ast.unparse(callee).endswith(("exit", "continue_as_new")):
                        return True
        return False

    def _after(self, node: ast.stmt | ast.expr, path: _Path) -> _Path:
        """Return the path after an expression, or after a statement that has no blocks."""
        if path.sent_in is not None and self._ends_send(node, path):
            path = _Path(may_be_open=path.may_be_open)
        if opening := self._opening(node):
            if path.sent_in is not None and self.found is None:
                self.found = EarlySend(path.sent_in, opening)
            return _Path(may_be_open=True)
        handle: str | None = None
        match node:
            case ast.Assign([ast.Name(variable)], value) | ast.AnnAssign(ast.Name(variable), _, ast.expr() as value):
                handle = variable
                if self._is_for_app(value):
                    self._senders.add(variable)
                else:
                    self._senders.discard(variable)
        if (send := self._send(node)) is None:
            return path._replace(may_be_open=path.may_be_open or self._may_open(node, self._function, set()))
        is_open = path.may_be_open or any(self._may_open(each, self._function, set()) for each in (*send.args, *send.keywords))
        if is_open or (path.sent_in is not None and path.is_certain):
            return path._replace(may_be_open=is_open)
        return _Path(send.lineno, handle=handle)

    def _opening(self, node: ast.AST) -> str | None:
        for each in evaluated(node):
            match each:
                case ast.Call(ast.Attribute(ast.Name() | ast.Attribute() as owner, "get" | "aget")):
                    if self._is_transaction(self._function.root(owner)):
                        return ast.unparse(each)
        return None

    def _ends_send(self, node: ast.AST, path: _Path) -> bool:
        """Return whether the task may wait here for what it has sent, or may avoid `get()` after a conditional send."""
        nodes = list(evaluated(node))
        if any(method_name(each) in _WAITS for each in nodes):
            return True
        if self._opening(node):
            return not path.is_certain and any(isinstance(each, ast.IfExp | ast.BoolOp) for each in nodes)
        uses_job = any(isinstance(each, ast.Name) and each.id == path.handle for each in nodes)
        return uses_job or (not path.is_certain and self._may_leave(node))

    def _send(self, statement: ast.AST) -> ast.Call | None:
        """Return the call if the statement only sends, and perhaps assigns the result to a variable."""
        match statement:
            case ast.Expr(value) | ast.Assign([ast.Name()], value) | ast.AnnAssign(ast.Name(), _, ast.expr() as value):
                if isinstance(value, ast.ListComp):
                    value = value.elt
                if isinstance(value, ast.Attribute) and value.attr == "id":
                    value = value.value
            case _:
                return None
        call = value.value if isinstance(value, ast.Await) else value
        name = method_name(call)
        if not isinstance(call, ast.Call) or name not in SENDS or name.startswith("a") != isinstance(value, ast.Await):
            return None
        is_declared_later = not self._is_complete and name in _ENQUEUES and self._function.root(call) is UNDEFINED
        return call if self._is_for_app(call) or (is_declared_later and not _has_connection(call)) else None

    def _is_for_app(self, node: ast.expr) -> bool:
        """Return whether a chain of calls begins with the app or one of its tasks, and uses Rota's own connection."""
        first = node
        while isinstance(first, ast.Call | ast.Attribute | ast.Await):
            first = first.func if isinstance(first, ast.Call) else first.value
        is_variable = isinstance(first, ast.Name) and first.id in self._senders
        return (is_variable or self._is_sender(self._function.root(node))) and not _has_connection(node)

    def _may_open(self, node: ast.AST, function: Function, seen: set[object]) -> bool:
        """Return whether this code may open the transaction, also in a function that it calls."""
        match node:
            case ast.Import() | ast.ImportFrom() | ast.Call(ast.Subscript() | ast.Call()):
                return True
            case ast.Call(ast.Name(name)) if function.named(name) is LOCAL:
                return True
            case ast.Call(ast.Attribute(owner, "step" | "astep")):  # a step has a transaction of its own
                return self._may_open(owner, function, seen)
            case ast.Call(ast.Attribute(owner, name)) if function.root(owner) is LOCAL and name not in _PLAIN_METHODS:
                return True
            case ast.Attribute(ast.Name() | ast.Attribute() as owner) if self._is_sender(function.root(owner)):
                return False
            case ast.Name() | ast.Attribute(ast.Name()):
                return self.is_unknown(function.root(node), seen)
        return any(self._may_open(each, function, seen) for each in ast.iter_child_nodes(node))

    def is_unknown(self, value: object, seen: set[object]) -> bool:
        """Return whether a value may have code that opens the transaction."""
        if value is LOCAL or _is_plain(value):
            return False
        if type(value) is not FunctionType:
            return True
        if value in seen:
            return False
        seen.add(value)
        helper = Function(value)
        if helper.definition is None:
            return True
        defaults = (*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values())
        if any(each is not None and self.is_unknown(each, seen) for each in defaults):
            return True
        return any(self._may_open(each, helper, seen) for each in helper.definition.body)


def _has_connection(node: ast.AST) -> bool:
    return any(isinstance(each, ast.keyword) and each.arg in ("connection", None) for each in ast.walk(node))


def _is_plain(value: object) -> bool:
    """Return whether a value is plain data, a logger, or a module, function or class of Python or Rota."""
    if type(value) is ModuleType:
        module = vars(value).get("__name__")
    elif type(value) in (FunctionType, BuiltinFunctionType) or issubclass(type(value), type):
        module = value.__module__
    else:
        return issubclass(type(value), _PLAIN_TYPES)
    return str(module or "builtins").partition(".")[0] in _TRUSTED
