"""The advice in the reason of a job that cannot get past its saved steps."""

from __future__ import annotations

from collections.abc import Sequence

_MAX_NAMES = 5
_RAISE_VERSION = "raise its version and keep the old path behind current_job().version"


def mismatch(problem: str, otherwise: str) -> str:
    """Return the reason for a run that does not fit its saved steps. The way out that repeats nothing comes first."""
    return (
        f"{problem}. If a deploy changed the task, restore its code, or {_RAISE_VERSION}; "
        f"a plain retry then repeats no saved step. Otherwise {otherwise}"
    )


def mismatch_warning(problem: str, otherwise: str) -> str:
    """Like `mismatch`, for a run that goes on."""
    return f"{problem}. If a deploy changed the task, {_RAISE_VERSION}. Otherwise {otherwise}"


def differences(names: Sequence[str]) -> str:
    """Return the remark that names the changed arguments of a step, if any are known."""
    return f" (changed: {', '.join(names[:_MAX_NAMES])})" if names else ""


def retry_from(step: str) -> str:
    """The cost precedes the option, so that a truncated reason never offers the option alone."""
    option = f"from_step={step!r}" if step else "from_step"
    return f"retry the job from that step, which runs it and all later steps again ({option}, --from-step)"
