"""The messages of `rota move`, and of later commands, name the next step."""

from __future__ import annotations

import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from shutil import copyfile

import pytest

from cli.conftest import Call
from rota import StoreError
from rota.admin.transfer import look, move, reopen
from rota.admin.transfer.endpoints import Endpoint
from rota.model import ExportedJob
from support.redis_servers import serving
from support.stores import ready_url
from support.transfers import some

AfterAPage = Callable[[Callable[[], object]], None]


@pytest.fixture
def source(tmp_path: Path, sqlite_tables: Path) -> str:
    """The URL of a file with jobs in it."""
    url = f"sqlite:///{copyfile(sqlite_tables, tmp_path / 'old.db')}"
    some(url, 3)
    return url


@pytest.fixture
def target(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    with ready_url("redis", request, tmp_path) as url:
        yield url


@pytest.fixture
def after_a_page(monkeypatch: pytest.MonkeyPatch) -> AfterAPage:
    """Have something happen once, when a move has brought its first page."""
    pages = Endpoint.pages

    def ask(happen: Callable[[], object]) -> None:
        def cut_short(side: Endpoint) -> Iterator[list[ExportedJob]]:
            monkeypatch.setattr(Endpoint, "pages", pages)
            found = pages(side)
            yield next(found)
            happen()
            yield from found

        monkeypatch.setattr(Endpoint, "pages", cut_short)

    return ask


def _refused(source: str, target: str) -> str:
    with pytest.raises(StoreError) as raised:
        look(source, target)
    return str(raised.value)


def test_ctrl_c_reports_that_the_same_command_resumes_the_move(source: str, target: str, after_a_page: AfterAPage) -> None:
    after_a_page(lambda: signal.raise_signal(signal.SIGINT))
    ended = Call().result("move", "--from", source, "--to", target)
    assert ended.exit_code == 130
    assert (
        "rota: interrupted. The move is incomplete, and neither store accepts jobs. Run the same command again" in ended.stderr
    )
    assert ended.stderr.endswith("with --reopen to abort it\n")


def test_a_move_resumes_after_an_outage_halfway(source: str, after_a_page: AfterAPage) -> None:
    with serving() as server:
        after_a_page(server.kill)
        ended = Call().result("move", "--from", source, "--to", server.url())
        assert ended.exit_code == 1
        last_line = ended.stderr.splitlines()[-1]
        assert last_line.startswith("rota: Redis at ")
        assert "Run the same command again to resume it" in last_line
        server.start()
        assert move(source, server.url()).differences == []


def test_a_move_does_not_begin_on_an_unavailable_server(source: str) -> None:
    stderr = Call().result("move", "--from", source, "--to", "redis://127.0.0.1:1").stderr
    assert "cannot be reached" in stderr
    assert "run the same command again" not in stderr


def test_a_moved_store_is_no_target_until_it_is_deleted(source: str, target: str) -> None:
    move(source, target)
    message = _refused(target, source)
    assert message.startswith("nothing else can be moved to sqlite:///")
    assert f"it keeps the jobs that were moved from it to {target}" in message
    assert message.endswith("Name another file, schema or prefix, or delete this one first")


def test_the_target_of_an_abandoned_move_must_be_emptied(source: str, target: str) -> None:
    def stop(_: object) -> None:
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        move(source, target, stop)
    reopen(source)
    message = _refused(source, target)
    assert "are being moved into this store" in message
    assert message.endswith("If that transfer was abandoned, delete the partial copy, or name another file, schema or prefix")


def test_the_same_store_under_another_name_is_recognised_by_its_jobs() -> None:
    with serving(listen="tcp") as server:
        url = server.url()
        some(url, 3)
        message = _refused(url, url.replace("127.0.0.1", "localhost"))
    assert "has the newest of them too: if both are the same store, there is nothing to move" in message


def test_a_prefix_can_be_a_target(source: str, target: str) -> None:
    some(target, 1)
    assert "move to an empty store, such as another file, schema or prefix" in _refused(source, target)


@pytest.mark.parametrize("asked", [look, lambda source, _: reopen(source)])
def test_the_error_for_a_missing_source_suggests_a_wrong_prefix(asked: object, source: str, target: str) -> None:
    assert callable(asked)
    with pytest.raises(StoreError, match="there is no Rota store at unix://") as raised:
        asked(target, source)
    assert "a different schema or prefix from the one in the URL" in str(raised.value)
    assert "relative to" not in str(raised.value)


def test_a_refused_job_is_not_reported_as_waiting(source: str, target: str) -> None:
    move(source, target)
    refused = Call().result("send", "shop.other", "1", "--url", source).stderr
    assert "were moved to unix://" in refused
    assert "the job will wait" not in refused
    assert "the job will wait until a worker declares it" in Call().result("send", "shop.other", "1", "--url", target).stderr
