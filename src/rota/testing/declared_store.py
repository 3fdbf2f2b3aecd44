"""Reports, in pytest's summary, the tests that enqueue to the app's declared store."""

from __future__ import annotations

import sys
from collections.abc import Callable, Generator
from functools import wraps
from inspect import getattr_static
from typing import Any

import pytest

from rota.app.app import Rota
from rota.app.client import Client
from rota.stores.lazy import LazyStore


class DeclaredStoreReport:
    """A pytest plugin for the app that `spec` names, if collecting the tests has made that app.

    It never imports or creates the app, which a fixture may have to configure first.
    """

    def __init__(self, spec: str) -> None:
        self._spec = spec
        self._has_enqueued = False
        self._tests: set[str] = set()

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        module, _, attribute = self._spec.partition(":")
        app: Any = sys.modules.get(module)
        for name in attribute.split("."):
            app = getattr_static(app, name, None)
        if not issubclass(type(app), Rota):  # `isinstance` would evaluate a lazy proxy
            return
        # An `on_enqueue` hook would change how the app under test enqueues.
        patch = pytest.MonkeyPatch()
        session.config.add_cleanup(patch.undo)
        for method in (Client.insert_now, Client.ainsert_now, Client.aenqueue):
            patch.setattr(Client, method.__name__, self._watched(method, app, app.url))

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

    def _watched(self, method: Callable[..., object], app: Rota, declared_url: str) -> Callable[..., object]:
        @wraps(method)
        def watched(client: Client, *args: object, **kwargs: object) -> object:
            if client.app is app and not app.eager and _is_declared(app._core.lazy_store, declared_url):
                self._has_enqueued = True
            return method(client, *args, **kwargs)

        return watched


def _is_declared(store: LazyStore, declared_url: str) -> bool:
    # `fresh_store` and Django's test runs put in stores of other classes.
    return type(store) is LazyStore and store.url == declared_url and not store.url.startswith("memory:")
