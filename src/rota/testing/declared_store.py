"""Reports, in pytest's summary, the tests that enqueue to the app's declared store."""

from __future__ import annotations

import sys
from collections.abc import Callable, Generator
from functools import reduce, wraps
from typing import Any

import pytest

from rota.app.client import Client
from rota.stores.lazy import LazyStore


class DeclaredStoreReport:
    """A pytest plugin for the app that `spec` names. It never imports the app, which a fixture may have to configure first."""

    def __init__(self, spec: str) -> None:
        self._spec = spec
        self._declared_url: str | None = None
        self._has_enqueued = False
        self._tests: set[str] = set()

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self._declared_url = getattr(self._imported_app(), "url", None)
        # An `on_enqueue` hook would change how the app under test enqueues.
        patch = pytest.MonkeyPatch()
        session.config.add_cleanup(patch.undo)
        for method in (Client.insert_now, Client.ainsert_now, Client.aenqueue):
            patch.setattr(Client, method.__name__, self._watched(method))

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, Any, None]:
        outcome = yield
        if self._has_enqueued:
            outcome.get_result().rota_enqueued = True  # xdist sends reports to the process that writes the summary
            self._has_enqueued = False

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if hasattr(report, "rota_enqueued"):
            self._tests.add(report.nodeid)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if self._tests:
            more = f" and {len(self._tests) - 1} more" if len(self._tests) > 1 else ""
            terminalreporter.write_line(
                f"rota: {min(self._tests)}{more} enqueued to the declared store of {self._spec}, which may be production: "
                "use the fixture rota_app, or set usefixtures = rota_app in your pytest configuration",
                yellow=True,
            )

    def _watched(self, method: Callable[..., object]) -> Callable[..., object]:
        @wraps(method)
        def watched(client: Client, *args: object, **kwargs: object) -> object:
            if client.app is self._imported_app() and not client.app.eager and self._is_declared(client.app._lazy_store):
                self._has_enqueued = True
            return method(client, *args, **kwargs)

        return watched

    def _is_declared(self, store: LazyStore) -> bool:
        # `fresh_store` and Django's test runs put in stores of other classes.
        return type(store) is LazyStore and self._declared_url in (None, store.url) and not store.url.startswith("memory:")

    def _imported_app(self) -> object:
        module, _, attribute = self._spec.partition(":")
        return reduce(lambda found, name: getattr(found, name, None), attribute.split("."), sys.modules.get(module))
