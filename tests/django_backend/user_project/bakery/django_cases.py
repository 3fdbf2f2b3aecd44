"""The project's tests for `manage.py test`. Each one starts by checking that no other has left it a job."""

# ruff: noqa: PT027

from datetime import timedelta
from unittest import skipIf

from asgiref.sync import sync_to_async
from bakery import tasks
from bakery.models import Loaf
from django.conf import settings
from django.db import connection, transaction
from django.test import SimpleTestCase, TestCase, TransactionTestCase
from django.utils import timezone

from rota.django import app
from rota.django.testing import adrain, database_store, drain, enqueued
from rota.errors import ConfigError
from rota.testing import assert_enqueued

tasks.add.enqueue(9, 9)  # at import, before Django has renamed the database
IN_MEMORY = connection.vendor == "sqlite" and not settings.DATABASES["default"]["TEST"]["NAME"]


def commit_and_drain():
    for _, callback, _ in connection.run_on_commit:
        callback()
    app.drain()


class StartsEmpty:
    def setUp(self):
        assert (enqueued(), app.jobs()) == ([], [])


class InTransaction(StartsEmpty, TestCase):
    def test_a_batch_has_an_event_for_each_item(self):
        tasks.stock.enqueue_many([("rye",), ("spelt",)])
        assert (len(drain()), Loaf.objects.count()) == (2, 2)

    def test_jobs_see_the_data_and_their_commit_callbacks_run(self):
        Loaf.objects.create(name="rye")
        result = tasks.bake.enqueue("rye")
        result.refresh()
        assert result.status == "READY"
        assert [(each.id, each.args) for each in enqueued(tasks.bake)] == [(result.id, ["rye"])]
        assert [str(event) for event in drain()] == ["ran bakery.tasks.bake", "ran bakery.tasks.count"]
        result.refresh()
        assert result.status == "SUCCESSFUL"
        assert [each.return_value for each in enqueued(tasks.count)] == [1]
        assert Loaf.objects.get().baked
        assert drain() == []

    def test_a_step_in_a_transaction_is_saved_and_a_signal_arrives(self):
        tasks.prove.enqueue("rye").signal("oven is hot")
        assert [event.kind for event in drain() + drain(now=timezone.now() + timedelta(hours=1))] == ["snoozed", "succeeded"]

    def test_a_rollback_leaves_no_job(self):
        with transaction.atomic():
            tasks.add.enqueue(1, 2)
            transaction.set_rollback(True)
        assert (enqueued(), drain()) == ([], [])

    def test_captured_callbacks_do_not_run_a_job_twice(self):
        with self.captureOnCommitCallbacks(execute=True):
            tasks.add.using(key="sum").enqueue(1, 2)
            tasks.add.using(key="sum").enqueue(1, 2)
            assert len(drain()) == 1
        assert drain() == []

    def test_a_database_error_fails_only_the_job(self):
        Loaf.objects.create(name="rye")
        tasks.create.enqueue("rye")
        tasks.bad_sql.enqueue()
        assert [event.kind for event in drain()] == ["again", "again"]
        Loaf.objects.get().delete()
        assert [event.kind for event in drain(now=timezone.now() + timedelta(hours=1))].count("succeeded") == 1
        assert Loaf.objects.count() == 1

    def test_async_plain_and_isolated_tasks_share_the_transaction(self):
        tasks.plain.using(connection=connection).enqueue("spelt")
        assert_enqueued(tasks.plain.using(connection=connection), "spelt")
        drain()
        result = tasks.acount.enqueue()
        job = tasks.isolated_count.enqueue()
        drain()
        result.refresh()
        assert (result.return_value, job.refresh().result()) == (1, 1)

    async def test_jobs_are_enqueued_and_drained_from_a_coroutine(self):
        await Loaf.objects.acreate(name="rye")
        result = await tasks.acount.aenqueue()
        await adrain()
        await result.arefresh()
        assert result.return_value == 1
        result = await tasks.acount.aenqueue()
        await sync_to_async(commit_and_drain)()
        await result.arefresh()
        assert result.return_value == 1

    def test_misuse_raises_a_config_error_with_its_remedy(self):
        with self.assertRaisesRegex(ConfigError, "TransactionTestCase|TEST setting"), database_store():
            pass
        with self.assertRaisesRegex(ConfigError, "pass a Django task"):
            enqueued(tasks.plain)
        with self.assertRaisesRegex(ConfigError, "no alias 'mail'"):
            drain("mail")
        dummy = {"default": {"BACKEND": "rota.django.DummyBackend"}}
        with self.settings(TASKS=dummy), self.assertRaisesRegex(ConfigError, "set its BACKEND"):
            enqueued()


class WithClassData(TestCase):
    @classmethod
    def setUpTestData(cls):
        tasks.create.enqueue("rye")

    def test_first(self):
        assert (len(drain()), Loaf.objects.count()) == (1, 1)

    test_second = test_first


class Committing(StartsEmpty, TransactionTestCase):
    def test_first(self):
        with transaction.atomic():
            tasks.create.enqueue("rye")
        tasks.acount.enqueue()
        assert len(drain()) == 2
        assert [each.return_value for each in enqueued(tasks.acount)] == [1]
        tasks.add.enqueue(1, 2)

    test_second = test_first

    @skipIf(IN_MEMORY, "the test database cannot hold a store")
    def test_database_store_puts_the_store_in_the_test_database(self):
        for name in ("rye", "spelt"):
            with database_store():
                assert app.jobs() == []
                with transaction.atomic():
                    tasks.finish_with.using(connection=connection).enqueue(name)
                assert [event.kind for event in drain()] == ["succeeded"]
        assert Loaf.objects.count() == 2


class WithoutDatabase(StartsEmpty, SimpleTestCase):
    def test_first(self):
        result = tasks.add.enqueue(1, 2)
        drain()
        result.refresh()
        assert result.return_value == 3

    test_second = test_first


class OnlyClassOfItsRun(SimpleTestCase):
    """Without a test that needs a database, Django sets none up, and the settings still name the real one."""

    def check_the_real_store_is_not_emptied(self):
        with self.assertRaisesRegex(ConfigError, "the real database"), database_store():
            pass
