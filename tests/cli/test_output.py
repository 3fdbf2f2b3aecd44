"""Output to closed pipes, in limited encodings, and with or without colour."""

from __future__ import annotations

import subprocess
from pathlib import Path
from shutil import copytree

import pytest

from cli.conftest import command, environment, on_terminal, run
from rota import Rota
from rota.cli.output.tables import Column, _cut, _fit, _width
from support import warm

pytestmark = pytest.mark.slow

URL = "sqlite:///jobs.db"
ASCII, C_LOCALE = {"PYTHONIOENCODING": "ascii:strict"}, {"LANG": "C", "LC_ALL": "C", "PYTHONUTF8": "0"}


@pytest.fixture(scope="module")
def many_jobs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("many")
    with Rota(f"sqlite:///{folder / 'jobs.db'}") as app:
        app.named("shop.grüße").using(queue="päckchen").enqueue_many((f"Zoë {number} 日本語",) for number in range(3_000))
    return folder


@pytest.fixture
def store_dir(many_jobs: Path, tmp_path: Path) -> Path:
    """A directory with a store of many jobs, some with odd characters."""
    return copytree(many_jobs, tmp_path, dirs_exist_ok=True)


@pytest.mark.parametrize(
    ("args", "encoding"),
    [
        (("jobs", "--limit", "20"), ASCII),
        (("stats",), C_LOCALE),
        (("check",), ASCII),
        (("--help",), C_LOCALE),
        (("worker", "--help"), ASCII),
    ],
)
def test_commands_work_with_an_ascii_encoding(store_dir: Path, args: tuple[str, ...], encoding: dict[str, str]) -> None:
    ended = run(*args, cwd=store_dir, env=environment(ROTA_URL=URL, PYTHONCOERCECLOCALE="0", **encoding))
    assert ended.returncode == (1 if args == ("check",) else 0)
    assert ended.stderr == ""
    assert ended.stdout.isascii()


def test_a_closed_pipe_ends_the_command_quietly(store_dir: Path) -> None:
    with warm.Popen(
        command("jobs", "--limit", "3000"),
        cwd=store_dir,
        env=environment(ROTA_URL=URL),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.readline()
        process.stdout.close()
        assert process.stderr.read() == b""
    assert process.returncode == 141


def test_a_pipe_gets_no_colour_and_whole_values(store_dir: Path) -> None:
    output = run("jobs", "--limit", "1", cwd=store_dir, env=environment(ROTA_URL=URL)).stdout
    assert "\x1b" not in output
    assert "…" not in output
    assert "'Zoë 2999 日本語'" in output


def test_a_terminal_gets_colour_unless_that_is_unwanted(store_dir: Path) -> None:
    env = environment(ROTA_URL=URL, TERM="xterm-256color")
    assert "\x1b[" in on_terminal("stats", cwd=store_dir, env=env, columns=100)
    assert "\x1b[" not in on_terminal("stats", cwd=store_dir, env=env | {"NO_COLOR": "1"}, columns=100)


@pytest.mark.parametrize("columns", [60, 100])
@pytest.mark.parametrize("args", [("jobs", "--limit", "5"), ("stats",)])
def test_a_line_fits_the_terminal(store_dir: Path, args: tuple[str, ...], columns: int) -> None:
    output = on_terminal(*args, cwd=store_dir, env=environment(ROTA_URL=URL, NO_COLOR="1"), columns=columns)
    lines = [line for line in output.splitlines() if not line.startswith("there may be more") and "jobs in" not in line]
    assert max(len(line) for line in lines) <= columns


def test_the_counts_under_the_stats_bar_wrap_between_states(store_dir: Path) -> None:
    with Rota(f"sqlite:///{store_dir / 'jobs.db'}") as app:
        app.named("t").using(delay=60).enqueue().cancel()
        app.named("t").using(delay=60).enqueue()
    output = on_terminal("stats", cwd=store_dir, env=environment(ROTA_URL=URL, NO_COLOR="1"), columns=30)
    assert output.replace("\r", "").splitlines()[2:5] == ["1 scheduled  3000 queued", "1 cancelled", ""]


def test_optional_columns_are_dropped_before_others_are_truncated() -> None:
    columns = [
        Column("id"),
        Column("task", flexible=True),
        Column("queue", flexible=True, drop=2),
        Column("what", flexible=True, drop=1),
    ]
    assert _fit(columns, [36, 30, 10, 80], [12] * 4, None) == {0: 36, 1: 30, 2: 10, 3: 80}
    assert _fit(columns, [36, 30, 10, 80], [12] * 4, 120) == {0: 36, 1: 30, 2: 10, 3: 38}
    assert set(_fit(columns, [36, 30, 10, 80], [12] * 4, 66)) == {0, 1, 3}
    assert set(_fit(columns, [36, 30, 10, 80], [12] * 4, 50)) == {0, 1}


@pytest.mark.parametrize("text", ["日本語の長い名前のキュー", "e\u0301" * 20, "👩\u200d🚀" * 8, "a.b.c.日本語の長い名前"])
@pytest.mark.parametrize("keeps_tail", [False, True])
def test_names_of_any_script_are_cut_to_the_width(text: str, keeps_tail: bool) -> None:
    for width in range(4, 14):
        line = _cut(text, width, tail=(width - 1) * 2 // 3 if keeps_tail else 0)
        assert width - 2 <= _width(line) <= width
        head, _, tail = line.partition("…")
        assert text.startswith(head)
        assert text.endswith(tail)
        assert not tail or _width(tail[0])


def test_a_closed_stdout_causes_no_traceback(store_dir: Path) -> None:
    shell = f"{' '.join(command('stats'))} >&-"
    ended = warm.run(
        ["sh", "-c", shell], cwd=store_dir, env=environment(ROTA_URL=URL), capture_output=True, text=True, check=False
    )
    assert (ended.returncode, ended.stderr) == (0, "")


def test_the_version_is_reported(tmp_path: Path) -> None:
    from rota import __version__

    assert run("--version", cwd=tmp_path).stdout.startswith(f"rota {__version__} (Python ")
