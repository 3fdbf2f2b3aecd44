"""Errors from loading an app, with their messages and exit statuses."""

from __future__ import annotations

import importlib
import os
import traceback
from pathlib import Path
from types import TracebackType
from typing import Any, NoReturn

import click

_LOADER_FRAMES = (f"{Path(__file__).parents[1]}{os.sep}", "<frozen importlib", importlib.__file__)


class _LoaderError(click.ClickException):
    def show(self, file: Any = None) -> None:
        click.echo(f"rota: {self.message}", file=file, err=file is None)


class AppNotFound(_LoaderError):
    """The app was not found. The message says where Rota looked."""

    exit_code = 2


class AppLoadError(_LoaderError):
    """The app's own code raised an exception, whose traceback has been printed."""

    exit_code = 1


def raise_app_error(summary: str, error: BaseException) -> NoReturn:
    """Print the traceback without the loader's frames, and raise `AppLoadError`."""
    if isinstance(error, AppLoadError):
        raise error
    if isinstance(error, SystemExit):
        raise AppLoadError(
            f"{summary}: it called sys.exit({error.code!r}); move that call under `if __name__ == '__main__':`"
        ) from None
    formatted = traceback.TracebackException(type(error), error, user_traceback(error))
    click.echo("".join(formatted.format()).rstrip(), err=True)
    raise AppLoadError(f"{summary}: {type(error).__name__}, see above") from None


def user_traceback(error: BaseException) -> TracebackType | None:
    """Return the traceback from the first frame that belongs to neither the loader nor importlib."""
    entry = error.__traceback__
    while entry is not None and entry.tb_frame.f_code.co_filename.startswith(_LOADER_FRAMES):
        entry = entry.tb_next
    return entry
