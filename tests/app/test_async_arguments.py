"""Every async method forwards its arguments. The check reads the source, so a new method or parameter needs no new test."""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest

import rota

Function = ast.FunctionDef | ast.AsyncFunctionDef
Argument = tuple[int | str, str]
"""A position or keyword of a call, and a parameter of the caller that is used there."""

ROOT = Path(rota.__file__).parent
FORWARDERS = ("partial", "asyncio.to_thread")
"""Functions that call their first argument with their other arguments."""


def test_every_async_method_forwards_its_arguments() -> None:
    checked = set()
    problems = []
    for path in sorted(ROOT.rglob("*.py")):
        source = path.read_text("utf-8")
        if "async def a" not in source and "async def _a" not in source:
            continue
        for blocking, twin in twins(ast.parse(source)):
            checked.add(twin.name)
            where = f"{path.relative_to(ROOT)}:{twin.lineno}: {twin.name}"
            problems += [f"{where} {problem}" for problem in dropped_arguments(blocking, twin)]
    assert not problems, "\n".join(problems)
    assert {"aretry", "await_", "aenqueue", "astep", "adrain_through", "adeliver_later"} <= checked


@pytest.mark.parametrize(
    ("body", "is_correct"),
    [
        ("in_thread(lambda: self.retry(step, fresh=fresh))", True),
        ("in_thread(partial(self.retry, step=step, fresh=fresh))", True),
        ("self.client.achange(step, fresh=fresh)", True),
        ("in_thread(self.retry)", False),
        ("in_thread(lambda: self.retry(fresh, step))", False),
        ("in_thread(partial(self.retry, step), may_wait=fresh)", False),
        ("self.client.achange(step, other=fresh)", False),
    ],
)
def test_the_check_finds_a_dropped_or_misplaced_argument(body: str, is_correct: bool) -> None:
    source = f"""
class Job:
    def retry(self, step, fresh):
        self.client.change(step, fresh=fresh)
    async def aretry(self, step, fresh):
        await {body}
"""
    [(blocking, twin)] = twins(ast.parse(source))
    problems = list(dropped_arguments(blocking, twin))
    assert (problems == []) == is_correct


def twins(scope: ast.Module | ast.ClassDef) -> Iterator[tuple[Function, Function]]:
    """Yield each blocking function with its twin. An implementation replaces the overloads before it."""
    functions = {node.name: node for node in scope.body if isinstance(node, Function)}
    for name, function in functions.items():
        twin = functions.get(twin_name(name))
        if twin is not None:
            yield function, twin
    for node in scope.body:
        if isinstance(node, ast.ClassDef):
            yield from twins(node)


def twin_name(name: str) -> str:
    if name == "wait":
        return "await_"
    return f"_a{name[1:]}" if name.startswith("_") else f"a{name}"


def dropped_arguments(blocking: Function, twin: Function) -> Iterator[str]:
    shared = [name for name in parameters(blocking) if name in parameters(twin)]
    for name in names_in(blocking) - names_in(twin):
        if name in shared:
            yield f"ignores {name}"

    twin_calls = calls(twin, shared)
    wrapped = twin_calls.get(f"self.{blocking.name}", twin_calls.get(blocking.name))
    if wrapped is not None:
        for position, name in enumerate(parameters(blocking)):
            if wrapped.isdisjoint({(position, name), (name, name), ("**", name)}):
                yield f"does not pass {name} to {blocking.name}"

    for callee, expected in calls(blocking, shared).items():
        owner, dot, method = callee.rpartition(".")
        passed = twin_calls.get(owner + dot + twin_name(method), twin_calls.get(callee))
        if passed is not None:
            for _, name in expected - passed:
                yield f"does not pass {name} to {callee} as {blocking.name} does"


def parameters(function: Function) -> list[str]:
    args = function.args
    declared = [*args.posonlyargs, *args.args, args.vararg, *args.kwonlyargs, args.kwarg]
    return [each.arg for each in declared if each is not None and each.arg != "self"]


def names_in(node: ast.AST) -> set[str]:
    return {each.id for each in ast.walk(node) if isinstance(each, ast.Name)}


def calls(function: Function, names: list[str]) -> dict[str, set[Argument]]:
    """Return where a function passes the parameters of these names, by the name of the function that it calls."""
    found: dict[str, set[Argument]] = defaultdict(set)
    for call in ast.walk(function):
        if not isinstance(call, ast.Call):
            continue
        callee = call.func
        positional = call.args
        if ast.unparse(callee) in FORWARDERS:
            callee, *positional = positional
        passed = found[ast.unparse(callee)]
        keywords = [(keyword.arg or "**", keyword.value) for keyword in call.keywords]
        for position, value in [*enumerate(positional), *keywords]:
            passed.update((position, name) for name in passed_names(value) if name in names)
    return found


def passed_names(argument: ast.AST) -> Iterator[str]:
    """Yield the names in an argument, except those in an inner call, which is compared separately."""
    if isinstance(argument, ast.Name):
        yield argument.id
    elif not isinstance(argument, ast.Call):
        for child in ast.iter_child_nodes(argument):
            yield from passed_names(child)
