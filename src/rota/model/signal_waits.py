"""The record of a job that waits for a signal."""

from __future__ import annotations

from msgspec import Struct


class SignalWait(Struct, frozen=True):
    job: str
