"""The examples in the README, the documentation and the docstrings run as written, and leave no files behind."""

from __future__ import annotations

import doctest
import importlib
import logging
import pkgutil
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

import pytest
from sybil import Document
from sybil.parsers.markdown import PythonCodeBlockParser, SkipParser

import rota
from docs.reader import WALKTHROUGHS, is_generated
from rota import Rota
from rota.worker import Worker
from support.stores import fresh_url

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
REDIS = "redis://localhost:6379/0"
"""What the pages call a server; here it is one of the tests'."""
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").rglob("*.md"))]
PAGES = [page for page in PAGES if page not in WALKTHROUGHS]  # test_walkthroughs.py follows those beside a worker
PAGES = [page for page in PAGES if not is_generated(page)]  # the examples of docstrings run in their modules
PAGES.append(ROOT / "examples" / "guestbook" / "from-senro.md")
MODULES = [
    "rota",
    *sorted(
        module.name
        for module in pkgutil.walk_packages(rota.__path__, "rota.")
        # The modules of `rota.django` need a configured project and those of `rota.celery` need Celery. They have no examples.
        if "testing" not in module.name and not module.name.startswith(("rota.django.", "rota.celery"))
        if module.name != "rota._utils.windows_loop"  # importable only on Windows
        if module.name != "rota.shared_task"  # raises a hint
    ),
]


@pytest.fixture(autouse=True)
def empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What an example writes goes to a folder of its own."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ROTA_URL", raising=False)


@pytest.fixture(autouse=True)
def own_handlers() -> Iterator[None]:
    """A handler that an example adds to Rota's logger goes with the example."""
    log = logging.getLogger("rota")
    before = log.handlers.copy()
    yield
    log.handlers[:] = before


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.relative_to(ROOT).as_posix())
def test_the_examples_of_a_page_run(page: Path, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    shown = page.read_text("utf-8")
    if REDIS in shown:
        with fresh_url("redis", request, tmp_path) as url:
            (tmp_path / page.name).write_text(shown.replace(f'"{REDIS}"', repr(url)), "utf-8")
            _run_examples(tmp_path / page.name)
    else:
        _run_examples(page)


def _run_examples(page: Path) -> None:
    code, sessions = (PythonCodeBlockParser(doctest_optionflags=doctest.ELLIPSIS) for _ in range(2))
    sessions.codeblock_parser.language = "pycon"
    document = Document.parse(str(page), code, sessions, SkipParser())
    document.namespace["__name__"] = "tasks"
    left_open: dict[int, Rota | Worker] = {}
    try:
        for example in document.examples():
            example.evaluate()
            left_open |= {id(each): each for each in document.namespace.values() if isinstance(each, Rota | Worker)}
    finally:  # as the end of the example's process would
        for each in reversed(left_open.values()):
            each.stop() if isinstance(each, Worker) else each.close()


def test_every_module_can_be_imported() -> None:
    for module in MODULES:
        importlib.import_module(module)


@pytest.mark.parametrize("module", [name for name in MODULES if b">>>" in Path(find_spec(name).origin).read_bytes()])
def test_the_examples_of_a_modules_docstrings_run(module: str) -> None:
    names = {"Rota": Rota} if module == "rota.app.operations" else {}  # a base class cannot import its subclass
    assert doctest.testmod(importlib.import_module(module), extraglobs=names).failed == 0
