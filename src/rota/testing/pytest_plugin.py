"""The pytest fixtures. pytest loads this module wherever Rota is installed, so it imports the rest lazily."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import partial
from importlib import import_module
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, NoReturn

import pytest

if TYPE_CHECKING:  # imported only by tests that use a fixture
    from rota.app import Rota
    from rota.testing import Clock
    from rota.testing.transactions import StoreUnderTest

INI = "rota_app"
running = False
"""Whether pytest is running in this process. `rota.django` then keeps jobs out of the real store."""
_STORE = "_rota_store"
"""The attribute of a test item that has the store of `rota_app`."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini(INI, "The app that the rota_app fixture switches to an empty store, as module:attribute.", default="")


@pytest.hookimpl(tryfirst=True)  # before pytest-django or a conftest.py sets Django up
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    early_config.add_cleanup(partial(_set_running, running))
    _set_running(True)


def _set_running(value: bool) -> None:
    global running
    running = value


def pytest_sessionstart(session: pytest.Session) -> None:
    if spec := str(session.config.getini(INI)).strip():
        from rota.testing.declared_store import DeclaredStoreReport

        session.config.pluginmanager.register(DeclaredStoreReport(spec))


def pytest_runtest_logstart() -> None:
    if (sandbox := sys.modules.get("rota.django.sandbox")) is not None:
        sandbox.reset()


@pytest.hookimpl(trylast=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    case: Any = getattr(item, "instance", None)
    if hasattr(case, "doCleanups"):  # unittest tears a test down within pytest's call phase
        tear_down = case.tearDown

        def tear_down_quietly() -> None:
            _set_tearing_down(True)
            tear_down()

        case.tearDown = tear_down_quietly


@pytest.hookimpl(trylast=True)  # after the test has passed
def pytest_runtest_call(item: pytest.Item) -> None:
    _fail_for_discards(vars(item).get(_STORE))


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    _set_tearing_down(report.when == "call" or (report.when == "setup" and not report.passed))


@pytest.hookimpl(trylast=True)  # after the fixtures have closed their connections
def pytest_runtest_teardown(item: pytest.Item) -> None:
    _set_tearing_down(False)
    if (store := vars(item).pop(_STORE, None)) is not None:
        store.find_abandoned()
        _fail_for_discards(store)


def _set_tearing_down(value: bool) -> None:
    if (uncommitted := sys.modules.get("rota.stores.transactions.uncommitted")) is not None:
        uncommitted.tearing_down = value  # type: ignore[attr-defined]


def _fail_for_discards(store: StoreUnderTest | None) -> None:
    if store is not None and store.discards:
        messages, store.discards = store.discards, []
        _fail("\n".join(messages))


@pytest.fixture
def rota_clock() -> Clock:
    """The clock of `rota_app`. It only advances when the test moves it, as in `rota_clock.move(hours=1)`."""
    from rota.testing import Clock

    return Clock()


@pytest.fixture
def rota_url() -> str:
    """The store URL of `rota_app`: `memory://`. Override this fixture to use another empty store."""
    return "memory://"


@pytest.fixture
def rota_under_test(pytestconfig: pytest.Config) -> Rota:
    """The app named by the `rota_app` setting. Override this fixture to provide the app in code."""
    spec = str(pytestconfig.getini(INI)).strip()
    if not spec:
        _fail(
            f"no app is configured for the fixture rota_app: set {INI} = module:attribute, for example {INI} = shop.tasks:app, "
            "in your pytest configuration, or override the fixture rota_under_test with one that returns "
            'your app (or Rota("memory://") for a new one without tasks)'
        )
    return _import_app(spec)


@pytest.fixture
def rota_app(rota_under_test: Rota, rota_url: str, rota_clock: Clock, request: pytest.FixtureRequest) -> Iterator[Rota]:
    """Your app, switched to an empty store and to `rota_clock` for the duration of the test.

    The test fails if a transaction that has jobs ends with no commit, no rollback and no exception.
    """
    from rota.testing import fresh_store

    with fresh_store(rota_under_test, rota_url, clock=rota_clock) as app:
        setattr(request.node, _STORE, app._core.lazy_store)
        yield app


def _import_app(spec: str) -> Rota:
    from rota.app import Rota

    name, colon, attribute = spec.partition(":")
    if not (name and colon and attribute) or not all(part.isidentifier() for part in f"{name}.{attribute}".split(".")):
        _fail(f"{INI} = {spec}: name your app as module:attribute, for example shop.tasks:app")
    try:
        module = import_module(name)
    except ModuleNotFoundError as error:
        if error.name is None or not f"{name}.".startswith(f"{error.name}."):
            raise  # an import in the app's own code failed
        _fail(
            f"{INI} = {spec}: there is no module {error.name!r} on Python's path: install your project, or add its directory "
            "to pytest's pythonpath setting, for example pythonpath = src"
        )
    found: object = module
    for part in attribute.split("."):
        if not hasattr(found, part):
            _fail(f"{INI} = {spec}: {name} has no attribute {attribute!r}; {_apps_in(module)}")
        found = getattr(found, part)
    if not isinstance(found, Rota):
        is_factory = isinstance(found, FunctionType)
        hint = "override the fixture rota_under_test with one that calls it" if is_factory else _apps_in(module)
        _fail(f"{INI} = {spec}: {attribute!r} is not a Rota app (its type is {type(found).__name__}); {hint}")
    return found


def _apps_in(module: ModuleType) -> str:
    from rota.app import Rota

    names = [f"{module.__name__}:{name}" for name, value in vars(module).items() if issubclass(type(value), Rota)]
    return f"Rota apps in that module: {', '.join(names)}" if names else f"{module.__name__} has no top-level Rota app"


def _fail(message: str) -> NoReturn:
    """Fail the current test with this message and no traceback."""
    pytest.fail(message, pytrace=False)
