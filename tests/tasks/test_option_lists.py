"""Everything that takes or describes enqueue options has all those of `using`."""

import inspect
import re
from datetime import UTC, datetime
from pathlib import Path

import pytest
from click.testing import CliRunner

from rota import Rota
from rota.cli.commands.send import send
from rota.django.task_class import RotaTask
from rota.http import option_schemas
from rota.http.access import OPTIONS
from rota.http.enqueue import CallOptions
from rota.tasks.task import CALL_OPTIONS
from rota.testing import assert_enqueued

DOCS = Path(__file__).parents[2] / "docs"
DJANGOS_OWN = {"queue": "queue_name", "delay": "run_after", "run_at": "run_after"}
PARENT = object()
EXAMPLES = {
    "queue": {"queue": "mail"},
    "priority": {"priority": 3},
    "delay": {"delay": 60},
    "run_at": {"run_at": datetime(2099, 1, 1, tzinfo=UTC)},
    "key": {"key": "k"},
    "key_until": {"key_until": "started"},
    "max_attempts": {"max_attempts": 2},
    "expires": {"expires": 60},
    "replace": {"replace": True, "key": "k"},
    "max_delay": {"max_delay": 60, "replace": True, "key": "k"},
    "after": {"after": PARENT},
    "when": {"when": "ended", "after": PARENT},
    "sequence": {"sequence": "s"},
    "halt": {"halt": True, "sequence": "s"},
    "timeout": {"timeout": 60},
    "fair": {"fair": "acme"},
    "metadata": {"metadata": {"customer": "acme"}},
}
"""For each option: a value that is not the default, with the options that it needs."""


def missing(names, renamed=None):
    return [name for name in CALL_OPTIONS if (renamed or {}).get(name, name) not in names]


def test_djangos_using_has_every_option():
    assert missing(inspect.signature(RotaTask.using).parameters, DJANGOS_OWN) == []


def test_the_http_api_has_every_option():
    assert (missing(CallOptions.__struct_fields__), missing(OPTIONS), missing(option_schemas.OPTIONS)) == ([], [], [])


def test_rota_send_has_every_option():
    assert missing([parameter.name for parameter in send.params]) == []


def test_the_table_of_options_has_every_option():
    rows = re.findall(r"^\| (`.*?`) \|", (DOCS / "tasks" / "enqueueing.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert missing(re.findall(r"`(\w+)`", " ".join(rows))) == []


@pytest.mark.parametrize("name", CALL_OPTIONS)
def test_the_assertions_compare_every_option(memory, name):
    parent = memory.named("parent").enqueue()
    task = memory.task(name="task")(lambda n: None)
    options = {key: parent if value is PARENT else value for key, value in EXAMPLES[name].items()}
    task.using(**options).enqueue(1)
    assert_enqueued(task.using(**options), 1)
    other = memory.task(name="other")(lambda n: None)
    other.using(**{key: value for key, value in options.items() if key != name}).enqueue(1)
    with pytest.raises(AssertionError, match=name):
        assert_enqueued(other.using(**options), 1)


def test_rota_send_makes_a_job_wait(jobs_db):
    with Rota(f"sqlite:///{jobs_db}") as app:
        parent = app.send("parent")
        options = ["--after", parent.id, "--when", "ended", "--sequence", "s", "--key", "k", "--key-until", "started"]
        result = CliRunner().invoke(send, ["task", "--url", app.url, *options])
        job = app.get(result.stdout.strip())
        assert (job.waiting.open, job.row.sequence, job.row.key_waiting) == (1, "s", True)
        parent.cancel()
        assert job.refresh().status == "queued"
