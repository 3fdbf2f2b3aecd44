"""On free-threaded Python a new thread gets a copy of its creator's context, and a pool's thread keeps it."""

from contextvars import ContextVar, copy_context

import pytest

from rota import ArgumentsError, Rota, current_job

tenant = ContextVar("tenant")


def test_the_context_of_a_finished_job_does_not_pass_for_the_current_one(monkeypatch):
    for module in ("tasks.current_job", "tasks.propagation", "execution.perform"):
        monkeypatch.setattr(f"rota.{module}.THREADS_INHERIT", True)
    kept = []
    with Rota("memory://", context=[tenant]) as app:

        @app.task(name="first")
        def first() -> None:
            kept.append(copy_context())
            assert kept[0].run(current_job).task == "first"

        job = copy_context().run(lambda: tenant.set("north") and first.enqueue())
        app.drain()
        assert job.refresh().status == "succeeded"
        with pytest.raises(LookupError, match=f"kept the context of job {job.id}"):
            kept[0].run(current_job)
        with pytest.raises(ArgumentsError, match="tenant may be stale"):
            kept[0].run(first.enqueue)
        kept[0].run(lambda: tenant.set("south") and first.enqueue())
