"""Everything that takes or describes enqueue options has all those of `using`, and every route stores the same job."""

import inspect
import re
import sys
from pathlib import Path

import pytest

from rota import Rota, TaskDefaults
from rota.http import option_schemas
from rota.http.access import OPTIONS
from rota.http.enqueue import CallOptions
from rota.tasks.task import CALL_OPTIONS
from rota.testing import assert_enqueued
from support import warm
from support.routes.checks import jobs_of_enqueue, wrong_cells, wrong_transactions
from support.routes.senders import JOINING_ROUTES, ROUTES, SQL, Site
from support.routes.table import DECLARED, DEFAULTS, EXAMPLES, PARENT

DOCS = Path(__file__).parents[2] / "docs"


def assert_none(faults):
    assert not faults, "\n".join(faults)


def missing(names):
    return [name for name in CALL_OPTIONS if name not in names]


def test_the_http_api_has_every_option():
    assert (missing(CallOptions.__struct_fields__), missing(OPTIONS), missing(option_schemas.OPTIONS)) == ([], [], [])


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


def test_the_cases_have_every_option_from_every_source():
    assert set(EXAMPLES) == set(CALL_OPTIONS)
    assert set(DECLARED) == set(CALL_OPTIONS) & set(inspect.signature(Rota.task).parameters)
    assert set(DEFAULTS) == set(CALL_OPTIONS) & set(TaskDefaults.__annotations__)


def test_enqueue_prefers_using_to_the_task_and_the_task_to_the_defaults():
    jobs = jobs_of_enqueue(False)
    cases = ("defaults", "task over defaults", "using over both")
    assert [(jobs[case]["queue"], jobs[case]["max_attempts"]) for case in cases] == [("usual", 7), ("own", 8), ("default", 5)]
    assert jobs["declared expires"]["expires_at"] == 800_000_000
    for name in DECLARED.keys() - DEFAULTS.keys():
        assert jobs[f"declared {name}"] == jobs[f"using {name}"] != jobs["no option"]


def test_a_call_switches_a_declared_option_off():
    jobs = jobs_of_enqueue(False)
    assert jobs["computed key switched off"] == jobs["defaults"]
    assert jobs["key switched off"] == jobs["no option"] | {"state": "scheduled", "due": 30_000_000}
    assert jobs["lasting key switched off"] == jobs["using key"]


def test_none_keeps_what_the_task_declares(memory):
    task = memory.task(name="task", key="k", replace=True, delay=30, max_delay=300, expires=60)(lambda: None)
    lasting = memory.task(name="lasting", key="k", key_until="1h")(lambda: None)
    for each in (task, lasting):
        assert each.using(**dict.fromkeys(CALL_OPTIONS))._options == each.options
    assert task.using(max_delay=False).enqueue().row.max_due is None
    assert task.using(key=None).enqueue().existed
    assert not task.using(key=False).enqueue().existed


def test_a_call_by_name_whose_fairness_key_cannot_be_computed_is_stored_without_one(memory):
    memory.task(name="task", fair=lambda n: 1 // n)(lambda n: None)
    calls = [(1,), (0,), (), (memory.send("parent").output,)]
    assert [memory.send("task", *args).row.fair for args in calls] == ["1", None, None, None]


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
@pytest.mark.parametrize("route", ROUTES, ids=str)
def test_a_route_stores_the_job_that_enqueue_stores(store_url, route):
    assert_none(wrong_cells(Site, store_url, [route]))


def test_sql_stores_the_job_that_enqueue_stores(postgres_server):
    with postgres_server.database(tables=True) as url:
        assert_none(wrong_cells(Site, url, [SQL]))
        assert_none(wrong_transactions(Site, url, [SQL]))


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_job_follows_the_transaction_on_every_route(store_url):
    assert_none(wrong_transactions(Site, store_url, JOINING_ROUTES))


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_djangos_routes_store_the_same_job_and_follow_the_transaction(store_url):
    command = [sys.executable, "-m", "support.routes.django_site", store_url]
    done = warm.run(command, capture_output=True, text=True, cwd=Path(__file__).parents[1])
    assert done.returncode == 0, done.stderr
