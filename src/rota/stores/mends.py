"""What a store has beside the seam where somebody may delete a part of what it keeps."""

from __future__ import annotations

from collections.abc import Generator
from typing import Protocol, runtime_checkable

from rota.clock import Micros
from rota.model import Mended


@runtime_checkable
class Mends(Protocol):
    """A store that looks whether something is missing in it, and puts the rest right."""

    def mend(self, now: Micros | None = None) -> Generator[Mended, None, None]:
        """Look whether something is missing, and put right what is left, in small steps: after each it is told how far it is.

        Nothing is told where nothing is missing, as far as a glance shows it. Others work on meanwhile. Close it where not all
        steps are wanted: then another may go on from there at once, where it would wait minutes for one that was killed.
        """
        ...
