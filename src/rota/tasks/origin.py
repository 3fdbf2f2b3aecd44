"""Where a declaration was made, to tell a duplicate from a module or a notebook cell that is run again."""

from __future__ import annotations

import inspect
from types import CodeType

from msgspec import Struct


class Origin(Struct, frozen=True, eq=False):
    """One run of a module's top-level code, or of a cell."""

    module: str
    code: CodeType | None
    interactive: bool

    def reruns(self, earlier: Origin) -> bool:
        """Return whether this is a later run of the same module, or a later input of the same interactive session."""
        return self.module == earlier.module and self.code is not earlier.code


def current_origin() -> Origin:
    """Return the innermost top-level code that this thread is running."""
    frame = inspect.currentframe()
    while frame is not None and frame.f_code.co_name != "<module>":
        frame = frame.f_back
    if frame is None:
        return Origin("", None, False)
    names = frame.f_globals
    module = "__main__" if names.get("__name__") == "__mp_main__" else str(names.get("__name__"))
    return Origin(module, frame.f_code, interactive=names.get("__file__") is None)
