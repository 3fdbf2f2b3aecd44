"""An isolated task that reads a propagated context variable."""

from __future__ import annotations

from contextvars import ContextVar

from rota import Rota

tenant: ContextVar[str] = ContextVar("tenant")
app = Rota("sqlite:///never", context=[tenant])


@app.task(isolated=True, keep_result=True)
def current_tenant() -> str:
    return tenant.get("nobody")
