"""Every option, event, state, transition and problem is in a guide, and every documented command exists."""

from __future__ import annotations

import inspect
import re
import shlex
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import click
import pytest

from docs.reader import is_generated
from rota import BoundTask, Cron, EventKind, Rota, State, Transition
from rota.admin.health.problems.kinds import ProblemKind
from rota.cli.group import rota as command_line
from rota.mail import Mailer, compose
from rota.stores.postgres import open_postgres
from rota.stores.redis.store import open_redis
from rota.stores.sqlite import open_sqlite
from rota.worker import Worker
from rota.worker.embedded.worker import EmbeddedWorker

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
PAGES = [*sorted(ROOT.glob("*.md")), ROOT / "tests/README.md", *sorted(DOCS.rglob("*.md"))]
RELEASE_NOTES = ("CHANGELOG.md", "older-releases.md")
GUIDES = "\n".join(path.read_text("utf-8") for path in PAGES if path.name not in RELEASE_NOTES and not is_generated(path))


def options(*functions: Callable[..., object]) -> list[str]:
    """The public named options of these functions."""
    return [
        parameter.name
        for function in functions
        for parameter in inspect.signature(function).parameters.values()
        if parameter.kind is parameter.KEYWORD_ONLY and not parameter.name.startswith("_")
    ]


def test_every_option_is_in_a_guide() -> None:
    names = options(
        Rota,
        Rota.task,
        Rota.jobs,
        Rota.edit,
        BoundTask.using,
        Cron,
        Worker,
        EmbeddedWorker,
        Rota.lifespan,
        open_sqlite,
        open_postgres,
        open_redis,
        Rota.run_one,
        Mailer,
        compose,
    )
    assert [name for name in names if f"`{name}`" not in GUIDES and not re.search(rf"\b{name}=", GUIDES)] == []


def test_every_event_state_transition_and_problem_is_in_a_guide() -> None:
    assert [word for word in (*EventKind, *State, *ProblemKind) if f"`{word}`" not in GUIDES] == []
    arrows = " ".join(re.findall(r"--> \w+: (.*)", GUIDES)).replace(",", "").split()
    assert [move for move in Transition if move not in arrows and f"`{move}`" not in GUIDES] == []


def command_lines() -> Iterator[tuple[str, str]]:
    """The lines of the documentation that call `rota`, each with its page."""
    for page in PAGES:
        if page.name == "benchmarks.md":  # its `rota async` is the name of a row
            continue
        text = page.read_text("utf-8")
        blocks = re.findall(r"^```(?:console|sh|bash|ini)\n(.*?)^```", text, re.DOTALL | re.MULTILINE)
        lines = [line for block in blocks for line in block.splitlines()]
        lines += re.findall(r"`(rota [a-z][^`\n]*)`", re.sub(r"```.*?```", "", text, flags=re.DOTALL))
        for line in lines:
            if found := re.match(r"(?:\$ )?(?:ExecStart=)?(?:\S*/)?(rota [a-z-].*)", line.strip()):
                yield str(page.relative_to(ROOT)), re.split(r" [|&#>]| && ", found[1])[0].rstrip("& ").strip()


def test_every_command_in_the_documentation_exists() -> None:
    lines = sorted(set(command_lines()))
    assert lines
    assert [f"{page} calls {line!r}, and {mistake}" for page, line in lines for mistake in mistakes(line)] == []


def mistakes(line: str) -> Iterator[str]:
    words = shlex.split(line)[1:]
    command: click.Command = command_line
    shared = click.Context(command_line)
    known = {name for option in command.params for name in option.opts}
    for word in words:
        if word == "--" or command.name == "celery":  # the rest is for another program
            return
        if isinstance(command, click.Group) and not word.startswith("-"):
            found = command.get_command(shared, word)
            if found is None and command is not command_line:
                continue  # an argument of a command that has others below it
            if found is None:
                yield f"there is no command {word}"
                return
            command = found
            known |= {name for option in command.params for name in option.opts} | {"--help", "-h"}
        elif word.startswith("-") and word.split("=")[0] not in known:
            yield f"{command.name} has no option {word}"


def links() -> Iterator[tuple[str, str]]:
    for page in PAGES:
        text = re.sub(r"```.*?```", "", page.read_text("utf-8"), flags=re.DOTALL)
        for target in re.findall(r"\]\(([^)\s]+)\)", text):
            if "://" not in target:
                yield str(page.relative_to(ROOT)), target


def test_every_link_has_a_target() -> None:
    found = sorted(set(links()))
    assert found
    assert [link for link in found if not has_target(*link)] == []


def has_target(page: str, target: str) -> bool:
    path, _, anchor = target.partition("#")
    place = (ROOT / page).parent / path if path else ROOT / page
    return place.exists() and (not anchor or anchor in anchors(place.resolve()))


@cache
def anchors(page: Path) -> set[str]:
    """The anchors of a page's headings, as GitHub makes them."""
    text = re.sub(r"```.*?```", "", page.read_text("utf-8"), flags=re.DOTALL)
    headings = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("command", ["make demo", "make test"])
def test_the_readme_names_the_two_commands_of_a_fresh_clone(command: str) -> None:
    assert f"$ {command}" in (ROOT / "README.md").read_text("utf-8")
    assert re.search(rf"^{command.split()[1]}:", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE)
