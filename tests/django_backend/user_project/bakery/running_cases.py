"""Every way to run jobs inside a `TestCase`."""

# ruff: noqa: PT027

from bakery import tasks
from bakery.models import Loaf
from django.core.management import CommandError, call_command
from django.test import TestCase
from django.utils import timezone, translation

from rota.django import app
from rota.django.testing import drain
from rota.errors import JobNotFound
from rota.testing import Clock, drain_through, fresh_store


class Ways(TestCase):
    def check(self, run):
        Loaf.objects.create(name="rye")
        result = tasks.bake.enqueue("rye")
        run()
        result.refresh()
        assert (result.status, Loaf.objects.get().baked) == ("SUCCESSFUL", True)

    def test_burst_worker_command_runs_jobs(self):
        self.check(lambda: call_command("rota", "worker", "--burst"))

    def test_burst_worker_command_with_processes_runs_jobs(self):
        self.check(lambda: call_command("rota", "worker", "--burst", "--processes=2", "--queues=default"))

    def test_run_one_runs_a_job(self):
        self.check(app.run_one)

    def test_drain_runs_jobs(self):
        self.check(app.drain)

    def test_drain_through_runs_jobs(self):
        with fresh_store(app, clock=Clock()):
            self.check(lambda: drain_through(app, minutes=1))

    async def test_adrain_runs_jobs(self):
        await Loaf.objects.acreate(name="rye")
        result = await tasks.acount.aenqueue()
        await app.adrain()
        await result.arefresh()
        assert result.return_value == 1

    def test_unsupported_ways_to_run_jobs_point_to_the_testing_module(self):
        with self.assertRaisesRegex(CommandError, "rota.django.testing"):
            call_command("rota", "worker")
        with self.assertWarnsRegex(RuntimeWarning, "rota.django.testing"), app.beside():
            pass
        job = tasks.plain.enqueue("rye")
        assert job.refresh().status == "queued"
        with self.assertRaisesRegex(JobNotFound, "rota.django.testing"):
            job.wait()

    def test_a_job_has_the_locale_of_a_worker_and_leaves_that_of_the_test(self):
        results = [tasks.switch_locale.enqueue() for _ in range(2)]
        with translation.override("fr"), timezone.override("Europe/Paris"):
            drain()
            assert (translation.get_language(), timezone.get_current_timezone_name()) == ("fr", "Europe/Paris")
        for result in results:
            result.refresh()
            assert result.return_value == ["en-us", "America/Chicago"]
