"""Where a declaration was made, to tell a duplicate from a module or a notebook cell that is run again."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from contextvars import ContextVar
from types import CodeType, FrameType
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from rota._utils.lazy_modules import LazyModule
from rota._utils.modules import imported_module
from rota.errors import ConfigError
from rota.tasks.current_job import running_job

if TYPE_CHECKING:
    from rota._introspection import asgi_requests
else:
    asgi_requests = LazyModule("rota._introspection.asgi_requests")

declaration_watchers: list[Callable[[Any, Any, bool], None]] = []
"""Called after any app of this process has registered a task or a resource: with both, and whether it replaces a task."""
in_request: ContextVar[bool] = ContextVar("rota_in_request", default=False)
"""Whether Django, or an application with `Rota.lifespan`, is handling a request. An async Django view may not get the value."""


class Origin(Struct, frozen=True, eq=False):
    """One run of a module's top-level code, or of a cell."""

    module: str
    code: CodeType | None
    interactive: bool

    def reruns(self, earlier: Origin) -> bool:
        """Return whether this is a later run of the same module, or a later input of the same interactive session."""
        return self.module == earlier.module and self.code is not earlier.code

    @property
    def is_import(self) -> bool:
        """Whether it is a module that another has imported. A thread that imports now could wait for it forever."""
        file = getattr(sys.modules.get(self.module), "__file__", None)  # `exec` may borrow a module's name
        return self.module != "__main__" and self.code is not None and self.code.co_filename == file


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


def is_rotas_own(caller: FrameType) -> bool:
    return str(caller.f_globals.get("__name__")).startswith("rota.")


def is_run_time(caller: FrameType, store_is_open: bool) -> bool:
    """Return whether a declaration comes from a job or a request, and not from code that every worker runs as it starts."""
    if is_rotas_own(caller):
        return False
    if running_job() is not None:
        return True
    return caller.f_code.co_name != "<module>" and (store_is_open or current_origin().code is None)


def current_asgi_request() -> object | None:
    """Return what identifies the ASGI request whose code is running. A module that it imports is not its code."""
    if not ("asyncio" in sys.modules or "anyio" in sys.modules) or current_origin().is_import:
        return None
    return asgi_requests.asgi_request()


def check_may_schedule(task: str, creating_request: object | None = None) -> None:
    """Raise `ConfigError` in a job, or in a web request. A module that one of them imports may declare.

    So may the ASGI request that has created the app, because workers call the same factory.
    """
    flask = imported_module("flask", "has_request_context")
    if running_job() is not None:
        where = "a job"
    elif in_request.get() or (flask is not None and flask.has_request_context()) or _in_other_request(creating_request):
        where = "a request"
    else:
        return
    if not current_origin().is_import:
        raise ConfigError(
            f"a schedule of {task} is declared in {where}, so only this process would know it, until it exits: use "
            "save_schedule, or call schedule at the top level of a module that workers import"
        )


def _in_other_request(creating_request: object | None) -> bool:
    request = current_asgi_request()
    return request is not None and request is not creating_request
