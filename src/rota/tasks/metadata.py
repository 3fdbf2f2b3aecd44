"""Job metadata: strings that `on_enqueue` hooks attach to a job.

They are stored in the job's context under a reserved name. Workers ignore context names that they do not know, so workers of
earlier versions run such jobs unchanged.
"""

from __future__ import annotations

import msgspec

from rota.codec.values import brief

RESERVED_NAME = "rota.metadata"


class _Context(msgspec.Struct):
    metadata: dict[str, str] = msgspec.field(default_factory=dict, name=RESERVED_NAME)


_decoder = msgspec.json.Decoder(_Context)


def encode_metadata(metadata: dict[str, str]) -> str | None:
    """Return the metadata as JSON, or `None` if it is empty. Raises `TypeError` or `ValueError` if it cannot be stored."""
    for name, value in metadata.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError(f"metadata[{brief(name)}] is {brief(value)}: use strings as names and values")
    return msgspec.json.encode(metadata).decode() if metadata else None


def with_metadata(context: str | None, metadata: str) -> str:
    """Add encoded metadata to an encoded context, which is `None` or a JSON object with at least one member."""
    member = f'"{RESERVED_NAME}":{metadata}'
    return f"{{{member}}}" if context is None else f"{context[:-1]},{member}}}"


def metadata_of(context: str | None) -> dict[str, str]:
    """Return the metadata in a stored context: empty if there is none, or if it cannot be read."""
    if context is None:
        return {}
    try:
        return _decoder.decode(context).metadata
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return {}
