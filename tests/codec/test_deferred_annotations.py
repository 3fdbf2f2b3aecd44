"""Since Python 3.14, an annotation may name what is imported only under `TYPE_CHECKING`, without the `__future__` import."""

import functools
import http
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypedDict

import pytest

from rota import ArgumentsError, Limit, Rota, current_job

if TYPE_CHECKING:
    import http.missing
    from http.client import HTTPConnection as Missing

pytestmark = pytest.mark.skipif(sys.version_info < (3, 14), reason="annotations are evaluated at once before Python 3.14")


@pytest.fixture
def app():
    with Rota("memory://") as app:
        yield app


def passing(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function(*args, **kwargs)

    return wrapper


@pytest.mark.parametrize("decorate", [lambda function: function, passing])
def test_other_parameters_keep_their_types_beside_an_unresolved_annotation(app, decorate):
    @dataclass
    class Order:
        number: int

    seen = []

    @app.task
    @decorate
    def ship(order: Order, client: Missing | None = None, other: http.missing.Client | None = None) -> list[Missing]:
        seen.append(order)

    ship.enqueue(Order(1))
    app.drain()
    assert seen == [Order(1)]
    with pytest.raises(ArgumentsError, match="TYPE_CHECKING"):
        ship.enqueue(Order(1), client=1)


def test_a_required_parameter_is_named_in_the_error(app):
    @app.task
    def ship(client: Missing): ...

    with pytest.raises(ArgumentsError, match=r"'client'.*TYPE_CHECKING"):
        ship.enqueue(1)


def test_a_union_keeps_its_readable_members(app):
    class Options(TypedDict):
        client: Missing

    @app.task(keep_result=True)
    def ship(options: Options | int) -> int:
        return options

    job = ship.enqueue(1)
    app.drain()
    assert job.refresh().result() == 1


def test_hooks_resources_keys_and_retry_functions_may_have_unresolved_annotations(app):
    seen = []

    @app.resource
    def client() -> Missing:
        yield "client"

    @app.on_start
    def started(job: Missing) -> None:
        seen.append("hook")

    def key(tenant: Missing) -> Missing:
        return tenant

    def backoff(attempt: Missing, error: Missing) -> Missing:
        seen.append("backoff")
        return 0

    @app.task(concurrency=Limit(1, key=key), retry=backoff, max_attempts=2)
    def ship(tenant: str) -> Missing:
        assert current_job().attempt == 2

    job = ship.enqueue("acme")
    app.drain()
    assert (job.refresh().status, seen) == ("succeeded", ["hook", "backoff", "hook"])


def test_a_step_function_may_have_unresolved_annotations(app):
    def double(number: Missing) -> int:
        return 2 * number

    @app.task(keep_result=True)
    def ship() -> int:
        return current_job().step("double", double, 2)

    job = ship.enqueue()
    app.drain()
    assert job.refresh().result() == 4
