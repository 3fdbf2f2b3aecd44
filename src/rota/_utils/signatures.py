"""Reads the signatures of users' functions."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any


def read_signature(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Like `inspect.signature`, but an annotation may name what is imported only under `TYPE_CHECKING`, or defined later.

    Since Python 3.14, reading a signature evaluates its annotations. Those that fail become forward references here.
    """
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)
    return inspect.signature(function, follow_wrapped=follow_wrapped)


def read_annotations(owner: Any) -> dict[str, Any]:
    """Return the annotations of a function or a class as they are written, with forward references as in `read_signature`."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format, get_annotations

        with suppress(TypeError):  # the object has no annotations
            return get_annotations(owner, format=Format.FORWARDREF)
    return getattr(owner, "__annotations__", {})
