"""Released names, signatures, stored exception names, commands and flags are still there."""

from __future__ import annotations

import pickle
import pkgutil
import re
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

import rota
from released import FIRST, cumulative, differences, recorded, run_module
from released.failures import PRIVATE, stored_name
from released.surface import breaks, describe, extras_breaks, surface_breaks

SURFACE = cumulative("surface")
EXCEPTIONS = recorded("exceptions", FIRST)


def test_each_module_has_its_names_with_compatible_signatures() -> None:
    assert surface_breaks(SURFACE) == []


@pytest.mark.slow
def test_django_names_metrics_and_routes_are_still_there() -> None:
    assert extras_breaks(cumulative("extras"), run_module("extras")) == []


@pytest.mark.parametrize("path", ["rota", "rota.stores", "rota.testing"])
def test_a_star_import_has_its_names(path: str) -> None:
    assert set(SURFACE[path]) <= set(import_module(path).__all__)


@pytest.mark.slow
def test_attribute_access_works_after_importing_only_the_package() -> None:
    paths = recorded("attributes", FIRST)
    assert run_module("attributes", *paths) == paths


def test_names_unpickle_by_their_import_paths() -> None:
    for path, names in SURFACE.items():
        for name in names:
            assert pickle.loads(f"c{path}\n{name}\n.".encode()) is getattr(import_module(path), name)


def test_classes_pickled_by_the_release_unpickle() -> None:
    for path, pickled in recorded("pickles", FIRST).items():
        assert pickle.loads(pickled.encode()) is pkgutil.resolve_name(path), path


@pytest.mark.slow
def test_commands_keep_their_flags_and_arguments() -> None:
    assert differences(cumulative("flags"), run_module("flags")) == []


@pytest.mark.parametrize("path", [path for path in EXCEPTIONS if path not in PRIVATE])
def test_a_public_exception_keeps_its_stored_name(path: str) -> None:
    assert stored_name(pkgutil.resolve_name(path)) == EXCEPTIONS[path]


def test_private_exceptions_keep_their_stored_names() -> None:
    names = [stored_name(cls) for cls in exception_classes()]
    assert [path for path in PRIVATE if names.count(EXCEPTIONS[path]) != 1] == []


def exception_classes() -> Iterator[type[BaseException]]:
    """Find the exception classes in the source, wherever they are and whatever they are called today."""
    package = Path(rota.__file__).parent
    for file in package.rglob("*.py"):
        for name in re.findall(r"^class (\w+)\(\w*(?:Error|Exception)\b", file.read_text(encoding="utf-8"), re.MULTILINE):
            parts = file.relative_to(package.parent).with_suffix("").parts
            if issubclass(found := getattr(import_module(".".join(parts).removesuffix(".__init__")), name), BaseException):
                yield found


@pytest.mark.parametrize(
    ("changed", "compatible"),
    [
        (lambda a, b=1, d=None, *, c=2, e=3: None, True),
        (lambda a=0, b=1, c=2: None, True),
        (lambda a, b=1: None, False),
        (lambda z, b=1, *, c=2: None, False),
        (lambda a, d=None, b=1, *, c=2: None, False),
        (lambda a, *, b=1, c=2: None, False),
        (lambda a, b=5, *, c=2: None, False),
        (lambda a, b, *, c=2: None, False),
        (lambda a, b=1, *, c=2, d: None, False),
    ],
)
def test_the_comparison_allows_only_compatible_signatures(changed: Any, compatible: bool) -> None:
    assert (breaks(describe(lambda a, b=1, *, c=2: None), describe(changed), "f") == []) is compatible
