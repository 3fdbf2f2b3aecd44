"""An id or a filter of the wrong type raises an error that names the argument."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pytest

from rota import ConfigError, JobNotFound, Rota, State
from rota.admin import count_jobs, search_jobs, where
from rota.model import Transition

pytestmark = pytest.mark.slow

WRONG = {"int": 5, "huge": 10**5000, "list": [10**5000], "dict": {"id": 1}, "object": object()}
CALLS: dict[str, Callable[[Any, Any], object]] = {
    "status": lambda app, value: app.jobs(status=value),
    "task": lambda app, value: app.jobs(task=value),
    "move": lambda app, value: app.change(value, [app.send("noop").id]),
    "where": lambda app, value: app.change_all(Transition.CANCEL, value),
    "where=": lambda app, value: app.edit_all(value, priority=1),
    "search": lambda app, value: search_jobs(app.store, value),
    "search=": lambda app, value: count_jobs(app.store, value),
    "step": lambda app, value: app.history(step=value),
    "by": lambda app, value: app.history_by(value),
    "ignore": lambda app, value: app.check(ignore=value),
}


@pytest.fixture
def shop() -> Iterator[Any]:
    with Rota("memory://") as app:
        yield app


@pytest.mark.parametrize("kind", WRONG)
def test_an_id_of_the_wrong_type_raises_job_not_found(shop: Any, kind: str) -> None:
    with_options = partial(shop.retry, followers=True), partial(shop.edit, priority=1)
    for method in (shop.get, shop.explain, shop.cancel, shop.retry, shop.delete, *with_options):
        with pytest.raises(JobNotFound, match="a job id is a string, not a"):
            method(WRONG[kind])


@pytest.mark.parametrize("argument", CALLS)
def test_a_filter_of_the_wrong_type_raises_an_error_that_names_it(shop: Any, argument: str) -> None:
    for value in WRONG.values():
        with pytest.raises(ConfigError, match=argument):
            CALLS[argument](shop, value)


def test_a_single_id_instead_of_a_list_is_refused(shop: Any) -> None:
    job = shop.send("noop")
    for ids in (job.id, job, 5, None):
        with pytest.raises(ConfigError, match="pass a list of job ids"):
            shop.change(Transition.CANCEL, ids)
    assert job.refresh().status is State.QUEUED


def test_any_iterable_is_accepted(shop: Any) -> None:
    job = shop.send("noop")
    assert shop.jobs(status={"queued"}) == shop.jobs(status=iter(["queued"])) == [job]
    assert [each.after for each in shop.change("cancel", iter([job.id]))] == [State.CANCELLED]
    assert len(shop.change_all("delete", where("cancelled"))) == 1
