"""Fixtures that serve the guestbook for a module of browser tests."""

from __future__ import annotations

import pytest

from guestbook.browser.server import Guestbook, Letters


@pytest.fixture
def url(served: tuple[Guestbook, Letters]) -> str:
    return served[0].url


@pytest.fixture
def letters(served: tuple[Guestbook, Letters]) -> Letters:
    return served[1]
