"""A job runs while another thread is still importing a library that Rota looks for."""

import sys
from contextlib import suppress
from types import ModuleType

import pytest

from rota import Rota, current_job


@pytest.mark.parametrize("library", ["asyncio", "anyio", "asgiref.sync", "flask", "flask_sqlalchemy", "numpy", "pydantic.main"])
def test_a_half_imported_library_fails_no_job(monkeypatch, library):
    def refuse():
        raise OSError("refused")

    with Rota("memory://") as app:

        @app.around
        def observe(job):
            try:
                yield
            finally:
                raise KeyError("no metrics")

        @app.task(max_attempts=1)
        def pay() -> None:
            with suppress(OSError):
                current_job().step("card", refuse)
            current_job().step("invoice", refuse)

        control = pay.enqueue()
        app.drain()  # imports what the job needs
        job = pay.enqueue()
        with monkeypatch.context() as patch:
            if library == "flask":  # an extension is not imported before Flask is
                patch.delitem(sys.modules, "flask_sqlalchemy", raising=False)
            patch.setitem(sys.modules, library, ModuleType(library))
            app.drain()
        assert job.refresh().reason == control.refresh().reason == "refused"
