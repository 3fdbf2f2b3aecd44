"""Putting right what is missing in a store, and telling of it on the standard error stream."""

from __future__ import annotations

from contextlib import ExitStack

from rota import operate
from rota.app import Rota
from rota.cli.progress import Show, progress
from rota.cli.saying import say
from rota.cli.words import many
from rota.errors import StoreUnavailable
from rota.model import Mended, Walk
from rota.operate import STEP

_DOINGS = {Walk.JOBS: "looked at", Walk.FINDERS: "found", Walk.NUMBERS: "counted"}
_GO_ON = (
    "What is missing in the store is put right in part: run the same command again, and it goes on where it was, or leave the "
    "rest to a worker"
)


def mend(app: Rota) -> None:
    """Put right what is missing, to the end, where something is; whoever is interrupted is told how to go on."""
    far = _Far()
    try:
        with far:
            operate.mend(app.store, app.now(), far)
    except StoreUnavailable as error:
        if far.began:
            raise StoreUnavailable(f"{error}. {_GO_ON}") from error
        raise
    except KeyboardInterrupt:
        if far.began:
            say(f"rota: interrupted. {_GO_ON}", err=True)
        raise
    if far.by_another:
        say(
            "keys of this store were deleted, and another process is putting right what is left; if that was killed, run the "
            "same command again in three minutes",
            err=True,
        )
    elif far.done is not None:
        gone, found = many(far.done.gone), many(far.done.found)
        say(f"keys of this store were deleted: {gone} gone, {found} found again, and the rest was put right", err=True)


class _Far:
    """How far it is, which is shown from the first step on, where there are many jobs."""

    def __init__(self) -> None:
        self.began = self.by_another = False
        self.done: Mended | None = None
        self._shown = ExitStack()
        self._show: Show | None = None

    def __enter__(self) -> None: ...

    def __exit__(self, *_: object) -> None:
        self._shown.close()

    def __call__(self, step: Mended) -> None:
        self.began = True
        self.by_another = step.by_another
        if step.done:
            self.done = step
        if step.total > STEP:
            self._show = self._show or self._shown.enter_context(progress(tuple(_DOINGS.values())))
            self._show(_DOINGS[step.walk], step.jobs, step.total)
