"""Finds Rota's internal sizes in Python, SQL and Lua, and shrinks them so that a few jobs cross every batch, page and step.

Every integer constant in `stores/` is a size unless `EXEMPT` lists it. In the other packages, the name decides.
"""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterator
from contextlib import contextmanager
from fnmatch import fnmatchcase
from functools import cache
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Literal, NamedTuple

import pytest

import rota
from rota.stores.redis import script_loader
from rota.stores.sql import queries
from rota.stores.sqlite import dialect
from rota.stores.sqlite.queries import query_statements

Profile = Literal["counts", "bytes"]
"""Which sizes are tiny. A tiny count in Python keeps a call from reaching a bound on bytes, or a second batch inside a script.
So `counts` shrinks every count, and `bytes` shrinks the bounds on bytes and the sizes in SQL and Lua."""

ROOT = Path(rota.__file__).parent
TINY_COUNT = 2
TINY_BYTES = 300
"""Two or three small jobs."""

EXEMPT = {
    "a code, a position, or a bound that the system sets": """
        *_PORT redis/cluster.py:_SLOTS _MAX_NAME_BYTES _IN_ERROR _KEY_VALUES_LOCK sqlite/inotify.py:* sqlite/statx.py:*
        _ID _ARGS _CLAIM _PRIORITY _DUE _TEXT _BINARY _NO_MAX_BYTES _NO_LIMIT _ABOVE_MAX_PRIORITY _MAX_EXACT
        base.lua:MAX_ATTEMPTS base.lua:MAX_DUE base.lua:BATCH _STATE _HELD_BY LEGACY_CONTROL _ALWAYS_COUNT
    """,
    "part of the stored format": """
        redis/migrate.py:* *REVISION_LENGTH _COMPLETION_VALUES records.py:_MAX_INLINE base.lua:MAX_INLINE shared/*:_ROWS
    """,
    "a time": """
        *_TIMEOUT *_TIMEOUTS *_INTERVAL *_LEASE _COMMIT_TIME HORIZON LEAD RETRY_AFTER REMEMBER_FOR RESUME_WINDOW DAY NEVER
        LAST_CALL LONGEST_SLACK MAX_OFFER_AGE MAX_MARGIN
    """,
    "a ratio or a number of tries": "*_FACTOR *_DIVISOR *_PERCENT *_TRIES _COST_STEP",
    "the most batches, or jobs, after which a call gives up or estimates": """
        MAX_STEPS MAX_RECHECKS _MAX_ROUNDS _MAX_PRUNE_BATCHES _MAX_KEPT_PAGES *MAX_EXAMINED _MAX_SCANNED _MAX_COUNTED
        MAX_PASSED_ITEMS _OLDEST_SAMPLE _MAX_INDEX_SIZE MAX_SAMPLED
    """,
    "chooses between two queries, and the contract has tests for each": "MERGE_FROM",
    "a bound that users see": """
        PREVIEW_LENGTH DETAIL_LENGTH failing.py:_MAX_BYTES KEPT_ATTEMPTS RESERVED_PERMITS admin/search.py:MAX_PAGE
        _MIN_FREE wakeups.sql:FEW
    """,
}
"""The constants that keep their values, by reason. Each is a pattern for `NAME`, or for `END/OF/PATH:NAME`."""

_FRONT_ENDS = ("cli/", "dashboard/", "django/", "celery/", "http/", "mail/", "files/", "testing/contract/", "_utils/windows")
"""Code that neither the contract nor a generated application takes a size from."""
_SIZE_NAME = re.compile(r"(?<![A-Z])(BATCH|PAGE|STEP|CHUNK|SWEEP_SIZE|PER_(CALL|READ|SCRIPT))(?![A-Z])")
_BYTES_NAME = re.compile("BYTES|CHARACTERS|INLINE|COPIED|WAL")
_PYTHON = re.compile(r"(?m)^([A-Z_][A-Z_0-9, ]*)(?:: (?:int|Final\S*))? = (?:[-(\d]|\w+(?: [-+*/<]|$)|min\(|max\()")
LUA = re.compile(r"(?m)^ *local ([A-Z_][A-Z_0-9, ]*) = (\d[\d,* ]*?)(?= --|$)")
_SQL = re.compile(r"(?m)^-- fragment: (\w+)\n(?:--.*\n)*\d+$")
_LAST_POSITION = 64
"""Lua names the positions in its records. A constant up to this value is one of those, unless its name is that of a size."""


class Constant(NamedTuple):
    path: str
    name: str

    def matches(self, pattern: str) -> bool:
        path, _, name = pattern.rpartition(":")
        return fnmatchcase(self.name.upper(), name) and fnmatchcase(self.path, f"*{path}")


@contextmanager
def tiny_sizes(profile: Profile) -> Iterator[None]:
    """Shrink the sizes in this process. Open stores inside the block, because a store keeps its queries and scripts."""
    values = {size: value for size in sizes() if (value := _tiny_value(size, profile))}
    holders = {size: holders_of(size) for size in values if size.path.endswith(".py")}  # imports come before any change
    try:
        with pytest.MonkeyPatch.context() as patch:
            for size, modules in holders.items():
                for module in modules:
                    patch.setattr(module, size.name, values[size])
            for module in {module for modules in holders.values() for module in modules}:
                names = {size.name for size, modules in holders.items() if module in modules}
                _evaluate_again(patch, module, module, _statements(module), names)
            _shrink_sql(patch, values)
            _shrink_lua(patch, values)
            _forget_texts()
            yield
    finally:
        _forget_texts()


@pytest.fixture(scope="module")
def tiny_counts() -> Iterator[None]:
    """Run a file's tests with batches and pages of two. Name it in `pytestmark`, because it lasts until the file ends."""
    with tiny_sizes("counts"):
        yield


@cache
def sources() -> dict[str, str]:
    """Return the text of each source file, by its path in the package."""
    files = {file.relative_to(ROOT).as_posix(): file for file in ROOT.rglob("*") if file.suffix in (".py", ".lua", ".sql")}
    return {path: file.read_text("utf-8") for path, file in sorted(files.items()) if not path.startswith(_FRONT_ENDS)}


@cache
def constants() -> list[Constant]:
    """Return the constants that may be sizes, including the exempt ones."""
    return [Constant(path, name) for path, text in sources().items() for name in _names(path, text)]


@cache
def sizes() -> list[Constant]:
    patterns = " ".join(EXEMPT.values()).split()
    return [each for each in constants() if not any(map(each.matches, patterns))]


@cache
def holders_of(size: Constant) -> list[ModuleType]:
    """Return the module that defines a size, and those that import it by name."""
    home = _module(size.path)
    imports = re.compile(rf"(?m)^from rota\S* import (\([^)]*|.*)\b{size.name}\b")
    others = [_module(path) for path, text in sources().items() if size.name in text and imports.search(text)]
    return [home, *(module for module in others if getattr(module, size.name) is getattr(home, size.name))]


def _names(path: str, text: str) -> Iterator[str]:
    if path.endswith(".sql"):
        yield from _SQL.findall(text)
    elif path.endswith(".lua"):
        for definition in LUA.finditer(text):
            for name, value in _lua_values(definition):
                is_small = value.isdigit() and int(value) <= _LAST_POSITION
                if not is_small or _SIZE_NAME.search(name) or re.search("^MAX_|^MIN_|SAMPLE", name):
                    yield name
    else:
        for names in _PYTHON.findall(text):
            for name in names.split(", "):
                is_candidate = path.startswith("stores/") or _SIZE_NAME.search(name)
                if is_candidate and type(getattr(_module(path), name)) is int:
                    yield name


def _module(path: str) -> ModuleType:
    return import_module("rota." + path.removesuffix(".py").removesuffix("/__init__").replace("/", "."))


def _lua_values(definition: re.Match[str]) -> list[tuple[str, str]]:
    return list(zip(definition[1].split(", "), definition[2].split(", "), strict=True))


def _tiny_value(size: Constant, profile: Profile) -> int | None:
    if _BYTES_NAME.search(size.name.upper()):
        return TINY_BYTES if profile == "bytes" else None
    if profile == "bytes" and size.path.endswith(".py"):
        return None
    return TINY_COUNT


@cache
def _statements(module: ModuleType) -> list[ast.stmt]:
    return ast.parse(inspect.getsource(module)).body


def _evaluate_again(
    patch: pytest.MonkeyPatch, module: ModuleType, owner: object, body: list[ast.stmt], names: set[str]
) -> None:
    """Update the default arguments and the constants that the import has computed from the sizes with these names."""

    def uses_size(node: ast.expr | None) -> bool:
        return node is not None and any(isinstance(each, ast.Name) and each.id in names for each in ast.walk(node))

    def evaluate(node: ast.expr) -> object:
        return eval(ast.unparse(node), vars(module))

    path = Path(module.__file__).relative_to(ROOT).as_posix()
    for node in body:
        match node:
            case ast.ClassDef():
                _evaluate_again(patch, module, getattr(owner, node.name), node.body, names)
            case ast.FunctionDef(args=args) | ast.AsyncFunctionDef(args=args):
                function = inspect.unwrap(vars(owner)[node.name])
                if any(map(uses_size, args.defaults)):
                    patch.setattr(function, "__defaults__", tuple(map(evaluate, args.defaults)))
                for argument, default in zip(args.kwonlyargs, args.kw_defaults, strict=True):
                    if uses_size(default):
                        patch.setitem(function.__kwdefaults__, argument.arg, evaluate(default))
            case ast.Assign(targets=[ast.Name(name)]) | ast.AnnAssign(target=ast.Name(name)) if uses_size(node.value):
                assert owner is module, f"{path}: the field {name} copies a size; read the size where it is used"
                if Constant(path, name) not in constants():
                    patch.setattr(module, name, evaluate(node.value))


def _shrink_sql(patch: pytest.MonkeyPatch, values: dict[Constant, int]) -> None:
    fragments = {size.name: str(value) for size, value in values.items() if size.path.endswith(".sql")}
    sections = queries._sections

    def tiny_sections(file: str) -> list[tuple[str, str, str]]:
        return [(kind, name, fragments.get(name, text)) for kind, name, text in sections(file)]

    patch.setattr(queries, "_sections", tiny_sections)


def _shrink_lua(patch: pytest.MonkeyPatch, values: dict[Constant, int]) -> None:
    lines = {}
    for path in sorted({size.path for size in values if size.path.endswith(".lua")}):
        for definition in LUA.finditer(sources()[path]):
            tiny = [str(values.get(Constant(path, name), value)) for name, value in _lua_values(definition)]
            lines[definition[0]] = definition[0].removesuffix(definition[2]) + ", ".join(tiny)
    inline = script_loader._inline_constants

    def inline_tiny(script: str) -> str:
        return inline(LUA.sub(lambda found: lines.get(found[0], found[0]), script))

    patch.setattr(script_loader, "_inline_constants", inline_tiny)


def _forget_texts() -> None:
    for cached in (script_loader.script, queries.load, query_statements, dialect._templates):
        cached.cache_clear()
