"""Lists the mutants of a Python, SQL or Lua file."""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path

Edit = tuple[int, int, str, tuple[str, str]]
"""Start, end, replacement, and the probe: text around the original that reports `@` when the replacement would differ."""

_REACHED = ("(_probe(@) or (", "))")
_WHEN = {True: ("_probe_unless(@, True, (", "))"), False: ("_probe_unless(@, False, (", "))")}
_STATEMENT = ("_probe(@); ", "")
_BOUNDARIES = {ast.Lt: "<=", ast.LtE: "<", ast.Gt: ">=", ast.GtE: ">"}
_SIGNS = {ast.Add: "-", ast.Sub: "+"}
_EXTREMES = {"min": "max", "max": "min"}
_LUA_WHEN = {"true": ("(", " or redis.log(3, 'probe @'))"), "false": ("(", " and not redis.log(3, 'probe @'))")}
_LUA_CONDITION = re.compile(r"^(?:(?!--).)*?\b(?:else)?if ((?s:.*?))\sthen\b", re.MULTILINE)
_SQL_GUARD = re.compile(
    r"(?:\b(?:where|and|on|when)\s+| \n)\(?(?=((?:\w+\.)?"  # a fragment begins after its blanked comment
    r"(?:worker|claim|started|state|stage|waits|lease_until|expires_at|due|look_at|settled_at|next_at|version|outcome|data)"
    r"(?: \|\| ''| \+ 0)? (?:[<>=]+|is|in|not in) ))"
)
_SQL_END = re.compile(r"\s(?:and|or|then|order|limit|for|returning|group|union|where)\b|[\n,;)]")
_SQL_CLAUSE = re.compile(
    r"\bfor (?:no key update|key share|update|share)(?: of \w+)?(?: skip locked| nowait)?|\bon conflict do nothing"
)


@dataclass(frozen=True)
class Mutant:
    path: str
    """Relative to the package."""
    line: int
    name: str
    """Says what changes, and stays the same when other lines of the file change."""
    start: int
    end: int
    replacement: str
    probe: tuple[str, str]

    def apply(self, text: str) -> str:
        return text[: self.start] + self.replacement + text[self.end :]


def mutants_of(package: Path, path: str) -> list[Mutant]:
    text = (package / path).read_text("utf-8")
    edits = {".py": _python, ".sql": _sql, ".lua": _lua}[Path(path).suffix](text)
    lines = text.split("\n")
    seen = Counter[str]()
    found = []
    for start, end, replacement, probe in sorted({edit[:3]: edit for edit in edits}.values()):
        line = text.count("\n", 0, start) + 1
        name = " ".join(f"[{text[start:end]}] -> [{replacement}] in: {lines[line - 1]}".split())
        seen[name] += 1
        found.append(Mutant(path, line, name + f" ({seen[name]})" * (seen[name] > 1), start, end, replacement, probe))
    return found


def with_probes(text: str, numbered: Iterable[tuple[int, Mutant]]) -> str:
    """Return the unmutated text with the probes of these mutants."""
    insertions = []
    for number, mutant in numbered:
        before, after = (part.replace("@", str(number)) for part in mutant.probe)
        rank = (mutant.probe != _STATEMENT, mutant.start - mutant.end, number)
        insertions += [(mutant.start, 1, rank, before), (mutant.end, 0, tuple(-part for part in rank), after)]
    for at, _, _, inserted in sorted(insertions, reverse=True):
        text = text[:at] + inserted + text[at:]
    return text


def _python(text: str) -> Iterator[Edit]:
    """Force conditions, move boundaries, swap signs and extremes, and delete statements, in the bodies of functions."""
    lines = text.split("\n")
    starts = [0, *accumulate(len(line) + 1 for line in lines)]

    def span(node: ast.expr | ast.stmt) -> tuple[int, int]:
        first = node.lineno - 1
        last = (node.end_lineno or 0) - 1
        before = lines[first].encode()[: node.col_offset]
        through = lines[last].encode()[: node.end_col_offset]
        return starts[first] + len(before.decode()), starts[last] + len(through.decode())

    def forced(node: ast.expr, *values: bool) -> Iterator[Edit]:
        unchanged = bool(node.value) if isinstance(node, ast.Constant) else None
        return ((*span(node), str(value), _WHEN[value]) for value in values if value is not unchanged)

    def edits(node: ast.AST) -> Iterator[Edit]:
        match node:
            case ast.JoinedStr() | ast.Assert() | ast.arguments() | ast.pattern():
                return
            case ast.Expr(ast.Call(ast.Attribute(ast.Name("log" | "logger" | "_log")))):
                return
            case ast.If(test) | ast.IfExp(test):
                yield from forced(test, *(() if isinstance(test, ast.BoolOp) else (True, False)))
            case ast.comprehension(ifs=tests):
                yield from (edit for test in tests if not isinstance(test, ast.BoolOp) for edit in forced(test, True))
            case ast.BoolOp(op, values):
                yield from (edit for value in values for edit in forced(value, isinstance(op, ast.And)))
            case ast.Compare(left, [op], [right]) if type(op) in _BOUNDARIES:
                yield *span(node), f"({ast.unparse(left)}) {_BOUNDARIES[type(op)]} ({ast.unparse(right)})", _REACHED
            case ast.BinOp(left, op, right) if type(op) in _SIGNS:
                yield *span(node), f"(({ast.unparse(left)}) {_SIGNS[type(op)]} ({ast.unparse(right)}))", _REACHED
            case ast.Call(ast.Name(name) as function) if name in _EXTREMES:
                yield *span(function), _EXTREMES[name], _REACHED
            case ast.Return(ast.Constant(bool(value)) as constant):
                yield *span(constant), str(not value), _REACHED
            case ast.Return(ast.Compare() as test):
                yield from forced(test, True, False)
            case ast.Expr(ast.Call() | ast.Await()) | ast.AugAssign() | ast.Assign([ast.Attribute() | ast.Subscript()]):
                yield *span(node), "pass", _STATEMENT
        for field, child in ast.iter_fields(node):
            for each in child if isinstance(child, list) else [child]:
                if isinstance(each, ast.AST) and field not in ("annotation", "returns", "decorator_list"):
                    yield from edits(each)

    for top in ast.parse(text).body:
        for node in top.body if isinstance(top, ast.ClassDef) else [top]:
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name != "__init__":
                yield from edits(node)


def _sql(text: str) -> Iterator[Edit]:
    """Drop each condition on a claim, a state or a deadline, each row lock and each `on conflict do nothing`."""
    code = re.sub(r"--.*", lambda comment: " " * len(comment[0]), text)
    for found in _SQL_GUARD.finditer(code):
        end = next(at for at in _outside_brackets(code + "\n", found.end(1)) if _SQL_END.match(code + "\n", at))
        yield found.start(1), end, "true", ("", "")
    for found in _SQL_CLAUSE.finditer(code):
        yield *found.span(), "", ("", "")


def _lua(text: str) -> Iterator[Edit]:
    """Drop each term of each `if`, and force an `if` that has only one."""

    def terms(start: int, end: int, values: tuple[str, ...]) -> Iterator[Edit]:
        outside = list(_outside_brackets(text[:end], start))
        for word, neutral in (("or", "false"), ("and", "true")):
            cuts = [at for at in outside if re.match(rf"\s{word}\s", text[at : at + len(word) + 2])]
            if cuts:
                for first, last in zip([start, *(cut + len(word) + 2 for cut in cuts)], [*cuts, end], strict=True):
                    yield from terms(first, first + len(text[first:last].rstrip()), (neutral,))
                return
        if text[start : outside[-1] + 1] in ("(", "not ("):
            yield from terms(outside[-1] + 1, end - 1, ("true", "false"))
        else:
            yield from ((start, end, value, _LUA_WHEN[value]) for value in values)

    for found in _LUA_CONDITION.finditer(text):
        yield from terms(*found.span(1), ("true", "false"))


def _outside_brackets(text: str, start: int) -> Iterator[int]:
    depth = 0
    for at in range(start, len(text)):
        if depth == 0:
            yield at
        depth += (text[at] in "([{") - (text[at] in ")]}")
