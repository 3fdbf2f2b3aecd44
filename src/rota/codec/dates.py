"""The standard library's date classes, even while freezegun has put its own in their place in every module."""

from __future__ import annotations

import datetime as standard
from typing import TYPE_CHECKING


def unfaked(cls: object) -> object:
    """Return the class that one of freezegun's stands for, and anything else unchanged."""
    if isinstance(cls, type) and cls.__module__ == "freezegun.api":
        return next((base for base in cls.__mro__ if base.__module__ == "datetime"), cls)
    return cls


if TYPE_CHECKING:
    Real = standard
else:

    class Real:
        """freezegun replaces the attributes of modules, but not those of classes."""

        date = unfaked(standard.date)
        datetime = unfaked(standard.datetime)
