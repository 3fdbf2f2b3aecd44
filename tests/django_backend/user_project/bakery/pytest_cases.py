"""The project's tests for pytest-django."""

import logging

import pytest
from bakery import tasks
from bakery.models import Loaf

from rota.django.testing import drain, enqueued

tasks.add.enqueue(9, 9)  # during collection, before pytest-django sets up the test environment


@pytest.mark.parametrize(
    "number", [pytest.param(number, marks=pytest.mark.django_db(transaction=number > 1)) for number in range(4)]
)
def test_each_test_with_a_database_starts_without_jobs(number):
    assert enqueued() == []
    Loaf.objects.create(name="rye")
    tasks.bake.enqueue("rye")
    assert len(drain()) == 2
    assert Loaf.objects.get().baked
    tasks.add.enqueue(1, 2)


@pytest.mark.parametrize("number", range(2))
def test_each_test_without_a_database_starts_without_jobs(number, caplog):
    assert enqueued() == []
    tasks.add.enqueue(number, 2)
    drain()
    assert [each.return_value for each in enqueued()] == [number + 2]
    assert [record for record in caplog.get_records("call") if record.levelno >= logging.WARNING] == []
