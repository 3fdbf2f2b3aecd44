"""The manual's recipes, each with a plain Rota task and a Django task, inside the transaction of a `TestCase`."""

# ruff: noqa: PT027

from contextlib import suppress
from datetime import timedelta

from django.db import transaction
from django.test import TestCase
from django.utils import timezone

from rota import Cron, JobNotFound, Limit, current_job
from rota.django import app, task
from rota.django.testing import drain
from rota.testing import assert_enqueued, assert_not_enqueued, rehearse

seen = []


def declare(decorator, prefix):
    """Declare the recipes' tasks. Django wants each to look like a module's function."""

    def declared(**options):
        def apply(function):
            function.__name__ = function.__qualname__ = f"{prefix}_{function.__name__}"
            return decorator(**options)(function)

        return apply

    @declared()
    def report(customer):
        seen.append(customer)
        return customer.upper()

    @declared()
    def nightly():
        return current_job().gather("reports", report, [("acme",), ("globex",)])

    @declared(name=f"{prefix}.old_name")
    def renamed(customer):
        seen.append(customer)

    @declared(rate=Limit("1/h", key=lambda customer: customer))
    def export(customer):
        seen.append(customer)

    @declared(max_attempts=1)
    def hooked():
        raise ValueError

    hooked.on_failure(lambda job, failure: seen.append(job.task))
    return {name: staticmethod(value) for name, value in locals().items() if name not in ("decorator", "prefix", "declared")}


def later(**delay):
    return drain(now=timezone.now() + timedelta(**delay))


class Recipes:
    def setUp(self):
        seen.clear()

    def test_fan_out_gathers_the_results(self):
        job = app.get(self.nightly.enqueue().id)
        drain()
        assert job.refresh().result() == ["ACME", "GLOBEX"]

    def test_dependency_runs_first_and_passes_its_output(self):
        self.report.using(after=self.renamed.enqueue("first")).enqueue(self.report.enqueue("second").output)
        drain()
        assert seen == ["first", "second", "SECOND"]

    def test_renamed_task_keeps_its_old_name(self):
        app.send(f"{self.prefix}.old_name", "sent")
        assert app.get(self.renamed.enqueue("enqueued").id).task == f"{self.prefix}.old_name"
        drain()
        assert seen == ["sent", "enqueued"]

    def test_enqueue_many_adds_jobs_that_can_be_listed_and_asserted(self):
        self.report.enqueue_many([("acme",), {"customer": "globex"}])
        self.export.enqueue("acme")
        assert len(app.jobs(task=self.report)) == 2
        assert_enqueued(self.report, customer="acme")
        assert_not_enqueued(self.report, "initech")
        assert [each.verdict for each in rehearse(app, self.report)] == ["ok", "ok"]

    def test_limit_applies_to_each_customer(self):
        self.export.enqueue_many([("acme",), ("acme",), ("globex",)])
        drain()
        assert seen == ["acme", "globex"]

    def test_unique_key_returns_the_first_job(self):
        assert self.report.using(key="k").enqueue("first").id == self.report.using(key="k").enqueue("second").id

    def test_keys_stay_unique_in_atomic_requests(self):
        unique, lasting = self.report.using(key="k"), self.report.using(key="ever", key_until="forever")
        with transaction.atomic():
            first = unique.enqueue("first")
            once = lasting.enqueue("once")
            assert unique.enqueue("again").id == unique.post("note", id="1", args=["again"]).id == first.id
        with transaction.atomic():
            assert unique.enqueue("again").id == first.id
            assert unique.post("note", id="1", args=["again"]) is None
            app.get(first.id).cancel()
            second = unique.enqueue("second")
        drain()
        with transaction.atomic():
            assert lasting.enqueue("twice").id == once.id
        assert app.get(second.id).result() == "SECOND"

    def test_debounce_runs_only_the_last_call(self):
        for customer in ("first", "last"):
            self.report.using(key="k", replace=True, **self.in_a_minute).enqueue(customer)
        later(hours=1)
        assert seen == ["last"]

    def test_cancel_follows_the_transaction_and_retry_runs_the_job(self):
        job = app.get(self.report.enqueue("acme").id)
        with suppress(ZeroDivisionError), transaction.atomic():
            job.cancel()
            raise ZeroDivisionError
        assert job.refresh().status == "queued"
        with transaction.atomic():
            job.cancel()
        assert (drain(), job.refresh().status) == ([], "cancelled")
        job.retry()
        assert len(drain()) == 1

    def test_saved_schedule_is_listed_run_and_deleted(self):
        self.report.save_schedule(Cron("0 8 * * *", name="acme"), "acme")
        assert [each.name for each in app.schedules(task=self.report)] == ["acme"]
        app.run_schedule(self.report, "acme")
        app.delete_schedule(self.report, "acme")
        drain()
        assert (seen, app.schedules(task=self.report)) == (["acme"], [])

    def test_paused_task_runs_after_its_resume(self):
        app.pause_task(self.report)
        self.report.enqueue("acme")
        assert (drain(), app.resume_task(self.report), len(drain())) == ([], True, 1)
        app.declare()
        assert (sum(app.purge(succeeded=0).values()), app.quiet_workers("*")) == (1, [])

    def test_hook_of_one_task_runs(self):
        self.hooked.enqueue()
        drain()
        assert seen == [f"{__name__}.{self.prefix}_hooked"]

    def test_waiting_for_a_job_raises_and_suggests_drain(self):
        with self.assertRaisesRegex(JobNotFound, "drain"):
            app.get(self.report.enqueue("acme").id).wait(5)


def plain(**options):
    return app.task(keep_result=True, **options)


Plain = type("Plain", (Recipes, TestCase), {"prefix": "plain", "in_a_minute": {"delay": 60}, **declare(plain, "plain")})
Django = type(
    "Django",
    (Recipes, TestCase),
    {"prefix": "django", "in_a_minute": {"run_after": timedelta(minutes=1)}, **declare(task, "django")},
)
