"""Tests whose first use of the store is inside a transaction: unlike `django_cases`, this module enqueues nothing at import."""

from bakery import tasks
from bakery.models import Loaf
from django.db import transaction
from django.test import SimpleTestCase, TestCase, TransactionTestCase

from rota.django.testing import drain, enqueued


class Alone:
    def test_first(self):
        with transaction.atomic():
            tasks.add.enqueue(1, 2)
        assert len(enqueued()) == 1
        drain()

    test_second = test_first


class InTransaction(Alone, TestCase):
    @classmethod
    def tearDownClass(cls):
        super().tearDownClass()
        tasks.add.enqueue(3, 4)


class WithFinishedClassJobs(Alone, TestCase):
    @classmethod
    def setUpTestData(cls):
        tasks.create.enqueue("rye")
        drain()

    def test_the_job_does_not_run_again(self):
        assert (drain(), Loaf.objects.count()) == ([], 1)


class Committing(Alone, TransactionTestCase):
    pass


class WithoutDatabase(SimpleTestCase):
    def test_first(self):
        tasks.add.enqueue(1, 2)
        assert len(enqueued()) == 1

    test_second = test_first
