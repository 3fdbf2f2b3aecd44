"""An old django-tasks that is imported beside Django's own tasks may lack an exception class or a logger."""

from __future__ import annotations

import sys
from types import ModuleType, SimpleNamespace

import pytest
from django.dispatch import Signal

from rota.django import framework


def test_an_exception_that_the_backport_lacks_is_the_frameworks_own(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "old.exceptions", ModuleType("old.exceptions"))
    found = framework._exception.__wrapped__("TaskResultDoesNotExist", (framework.PACKAGE, "old"))
    assert found is framework.exception("TaskResultDoesNotExist")


def test_the_signals_of_a_backport_need_no_logger(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(framework, "_signal_modules", lambda: (SimpleNamespace(task_started=Signal()),))
    assert not framework.has_routine_receivers("task_started")
