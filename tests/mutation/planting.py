"""Puts changed source into effect in this process, and records which mutants a test could notice."""

from __future__ import annotations

import builtins
import gc
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from importlib import import_module
from importlib.util import cache_from_source
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any

import pytest

from mutation.mutants import Mutant, with_probes

Mark = int | str
"""What a test touched: a mutant's number, or a query as `dialect.name`."""

_CACHES = {
    ".sql": ("sql.queries:load", "sqlite.queries:query_statements", "sqlite.dialect:_templates"),
    ".lua": ("redis.script_loader:script", "redis.script_loader:_blocks"),
}


class Planter:
    """Changes the scratch copy of the package. Subprocesses read its files, and this process has its functions replaced."""

    def __init__(self, package: Path, mutants: Sequence[Mutant]) -> None:
        self._package, self._mutants = package, mutants
        self._texts = {path: (package / path).read_text("utf-8") for path in {mutant.path for mutant in mutants}}
        self._caches = {suffix: [_resolve(name) for name in names] for suffix, names in _CACHES.items()}
        self._queries = _queries()
        for path in self._texts:
            if path.endswith(".py"):
                import_module("rota." + path.removesuffix(".py").removesuffix("/__init__").replace("/", "."))
        self._functions: dict[str, list[FunctionType]] = defaultdict(list)
        gc.unfreeze()
        for found in gc.get_objects():
            if type(found) is FunctionType and "<" not in found.__code__.co_qualname:
                self._functions[found.__code__.co_filename].append(found)
        gc.freeze()

    def restore(self, path: str) -> None:
        self._write(path, self._texts[path])

    @contextmanager
    def planted(self, number: int) -> Iterator[set[Mark]]:
        """Plant a mutant, and yield the marks of the tests that could notice it."""
        mutant = self._mutants[number]
        try:
            self._write(mutant.path, mutant.apply(self._texts[mutant.path]))
            if mutant.path.endswith(".sql"):
                yield {name for name, text in _queries().items() if text != self._queries.get(name)}
            else:
                yield {number}
        finally:
            self.restore(mutant.path)

    @contextmanager
    def probing(self) -> Iterator[Callable[[Iterable[Any]], set[Mark]]]:
        """Yield a function that returns the marks since its last call. Lua's are read from the logs of the given servers."""
        marks: set[Mark] = set()
        read: dict[Path, int] = defaultdict(int)

        def probe_unless(number: int, expected: bool, value: object) -> object:
            if bool(value) is not expected:
                marks.add(number)
            return value

        def take(servers: Iterable[Any]) -> set[Mark]:
            for server in servers:
                if type(server).__name__ == "RedisServer":  # an import would load the package, not its copy
                    with (log := server.directory / "log").open("rb") as lines:
                        lines.seek(read[log])
                        marks.update(map(int, re.findall(rb"probe (\d+)", lines.read())))
                        read[log] = lines.tell()
            _resolve("sqlite.dialect:_templates").cache_clear()
            taken = marks.copy()
            marks.clear()
            return taken

        vars(builtins).update(_probe=marks.add, _probe_unless=probe_unless)
        for path, text in self._texts.items():
            probed = with_probes(text, ((at, mutant) for at, mutant in enumerate(self._mutants) if mutant.path == path))
            (self._replace_code if path.endswith(".py") else self._write)(path, probed)
        sql, sqlite = import_module("rota.stores.sql.queries"), import_module("rota.stores.sqlite.queries")
        load = sql.load
        statements = _Recording("sqlite", sqlite.query_statements(), marks)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(sql, "load", cache(lambda dialect: _Recording(dialect, load(dialect), marks)))
            for module in (sqlite, import_module("rota.stores.sqlite.dialect")):
                patch.setattr(module, "query_statements", lambda: statements)
            yield take
        for path in self._texts:
            self.restore(path)

    def _write(self, path: str, text: str) -> None:
        (self._package / path).write_text(text, "utf-8")
        if path.endswith(".py"):
            # Bytecode stays valid for a file of the same size that is written in the same second.
            Path(cache_from_source(str(self._package / path))).unlink(missing_ok=True)
            self._replace_code(path, text)
        for cached in self._caches.get(Path(path).suffix, ()):
            cached.cache_clear()

    def _replace_code(self, path: str, text: str) -> None:
        file = str(self._package / path)
        codes = defaultdict(list)
        for code in _nested(compile(text, file, "exec", dont_inherit=True)):
            codes[code.co_qualname].append(code)
        for function in self._functions[file]:
            old = function.__code__  # overloads and the parts of a property share a name
            with suppress(ValueError):  # the only use of `super()` is deleted
                function.__code__ = min(codes[old.co_qualname], key=lambda new: abs(new.co_firstlineno - old.co_firstlineno))


class _Recording(dict[str, Any]):
    def __init__(self, dialect: str, queries: Mapping[str, Any], marks: set[Mark]) -> None:
        super().__init__(queries)
        self._dialect, self._marks = dialect, marks

    def __getitem__(self, name: str) -> Any:
        self._marks.add(f"{self._dialect}.{name}")
        return super().__getitem__(name)


def _queries() -> dict[str, str]:
    load = _resolve("sql.queries:load")
    return {f"{dialect}.{name}": text for dialect in ("sqlite", "postgres") for name, text in load(dialect).items()}


def _resolve(name: str) -> Any:
    module, _, attribute = name.partition(":")
    return getattr(import_module(f"rota.stores.{module}"), attribute)


def _nested(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _nested(constant)
