"""When a private API of Python or of an optional library is missing, Rota works without it or names it in an error."""

from __future__ import annotations

import asyncio
from email.message import EmailMessage
from importlib.metadata import PackageNotFoundError
from typing import Any

import pytest
import typing_extensions
from apprise.plugins.pagerduty import NotifyPagerDuty

from rota import ConfigError
from rota._introspection.private_parts import require
from rota._utils.loops import running_loop
from rota.admin.health.alerts.targets import Target
from rota.codec.converters.annotations import form_name
from rota.execution.isolation.inheritance import _disown_finalizers
from rota.execution.logs import capture
from rota.mail.message.body import _copy_structure
from support.renames import rename

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.imghdr. is deprecated")]  # Apprise imports it

PAGERDUTY = "pagerduty://key@token"


@pytest.mark.parametrize(
    ("library", "module", "part", "use"),
    [
        ("Apprise", "apprise.plugins.pagerduty", "dedup", lambda: Target(PAGERDUTY, 1)),
        ("Apprise", "apprise.plugins.opsgenie", "OPSGENIE_API_LOOKUP", lambda: Target("opsgenie://key", 1)),
        ("Apprise", "apprise.plugins.jira", "JIRA_API_LOOKUP", lambda: Target("jira://key", 1)),
        ("Python", "email.message", "_headers", lambda: _copy_structure(EmailMessage())),
        ("Python", "weakref", "_registry", _disown_finalizers),
    ],
)
def test_a_missing_private_api_is_named_in_the_error(library: str, module: str, part: str, use: Any) -> None:
    with pytest.MonkeyPatch.context() as patch:
        rename(patch, part, module)
        with pytest.raises(ConfigError, match=rf"{library} \d.*\.{part}, .*install a newer Rota"):
            use()
        assert not Target("json://localhost", 1).is_pager


def test_a_missing_private_api_is_named_even_without_the_metadata_of_its_package(monkeypatch: pytest.MonkeyPatch) -> None:
    def version(name: str) -> str:
        raise PackageNotFoundError(name)

    monkeypatch.setattr("importlib.metadata.version", version)
    with pytest.raises(ConfigError, match=r"this version of psycopg lacks object\._part"):
        require(object(), "_part", library="psycopg", purpose="work")


def test_a_pager_is_recognised_by_its_scheme() -> None:
    name, NotifyPagerDuty.__name__ = NotifyPagerDuty.__name__, "Renamed"
    try:
        assert Target(PAGERDUTY, 1).is_pager
    finally:
        NotifyPagerDuty.__name__ = name


def test_log_capture_skips_loguru_if_its_private_handler_is_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("loguru._handler.Handler.emit")
    monkeypatch.setattr(capture, "_next_emit", None)
    capture._capture_loguru()
    assert capture._next_emit is None


def test_the_running_loop_is_found_without_the_private_function(monkeypatch: pytest.MonkeyPatch) -> None:
    async def is_found() -> bool:
        return running_loop() is asyncio.get_running_loop()

    monkeypatch.delattr(asyncio, "_get_running_loop")
    assert running_loop() is None
    assert asyncio.run(is_found())


@pytest.mark.parametrize("name", ["LiteralString", "NotRequired", "ReadOnly", "Required", "TypeGuard", "TypeIs", "Unpack"])
def test_a_special_form_is_distinguished_from_a_class_of_its_name(name: str) -> None:
    assert (form_name(getattr(typing_extensions, name)), form_name(type(name, (), {}))) == (name, "")
