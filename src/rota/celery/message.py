"""A Celery task message, and the arguments of the job that carries it."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from types import SimpleNamespace
from typing import Any

import msgspec
from celery.app.task import Context
from celery.exceptions import InvalidTaskError
from celery.utils.saferepr import saferepr
from celery.utils.time import maybe_iso8601, maybe_make_aware
from celery.worker.request import Request
from kombu import compression, serialization
from kombu.exceptions import ContentDisallowed, DecodeError
from kombu.utils import json as kombu_json
from kombu.utils.encoding import ensure_bytes

from rota.celery.secrets import MAPS, TaskFinder, has_positional_secret, secret_positions
from rota.celery.summaries import HEADERS, CustomSummary
from rota.rules.celery_signatures import Path, later_ids
from rota.tasks.redaction.values import CELERY_ENVELOPE, REDACTED, Redactor

ENVELOPE = CELERY_ENVELOPE
"""The argument with the rest of the message. It repeats other arguments as text, so its name has the dashboard hide it."""
_NO_CALLBACKS = {"callbacks": None, "errbacks": None, "chain": None, "chord": None}
_NO_CALLBACKS_JSON = json.dumps(_NO_CALLBACKS)
_KEY = re.compile(r"(?<![\w-])([\w-]+)(?:': |=)")
"""A dictionary's key or an object's field in a summary."""
_redactor = Redactor()


def _redacted(summary: str) -> str:
    """Hide a summary with a secret key. To the dashboard it is one string, in which it finds no keys."""
    return str(REDACTED) if any(map(_redactor.is_secret, _KEY.findall(summary))) else summary


def _default_headers() -> dict[str, Any]:
    """Return the headers of a call without options. A job does not store them."""
    unset = dict.fromkeys(("shadow", "eta", "expires", "group", "group_index", "parent_id", "stamped_headers"))
    return {**unset, "lang": "py", "retries": 0, "timelimit": [None, None], "replaced_task_nesting": 0, "stamps": {}}


_DEFAULTS = _default_headers()
_encode_envelope = kombu_json.JSONEncoder(separators=(",", ":")).encode
_decode_envelope = json.JSONDecoder(object_hook=kombu_json.object_hook).decode


class Message(msgspec.Struct, frozen=True):
    """A message of Celery's protocol 2, with its body still serialized."""

    headers: dict[str, Any]
    properties: dict[str, Any]
    content_type: str
    encoding: str
    body: bytes

    @property
    def id(self) -> str:
        return str(self.headers["id"])

    @property
    def task(self) -> str:
        return str(self.headers["task"])

    @property
    def retries(self) -> int:
        return int(self.headers.get("retries") or 0)

    @property
    def priority(self) -> int:
        return int(self.properties.get("priority") or 0)

    @property
    def time_limit(self) -> float | None:
        return (self.headers.get("timelimit") or [None])[0] or None

    @property
    def eta(self) -> datetime | None:
        eta = self.headers.get("eta")
        return maybe_make_aware(maybe_iso8601(eta)) if eta else None

    def arguments(self, find: TaskFinder = lambda _: None, accept: Collection[str] = ()) -> dict[str, Any]:
        """Return the job's arguments. `args` and `kwargs` are plain JSON if the body is, unless the caller summarized them.

        If a task that `find` returns gets a secret by position, the names are stored before `args`, so a preview has them.
        `accept` has the serializers with which any other body may be decoded, to find the calls in it.
        """
        headers = {name: value for name, value in self.headers.items() if value != _DEFAULTS.get(name, ...)}
        envelope: dict[str, Any] = {"headers": headers, "properties": self.properties}
        envelope |= {"type": self.content_type, "coding": self.encoding}
        parts = self._json_parts()
        decoded = parts or self._parts_with_calls(accept)
        is_nested = bool(decoded) and (not parts or self.may_have_calls())
        has_names = has_positional_secret(find(self.task))
        secrets: dict[Path, str] = {}
        if decoded and (is_nested or has_names):
            found = secret_positions(self.task, decoded[0], decoded[1], find, nested=is_nested)
            secrets = {path: " ".join(names) for path, names in found}
        custom = [isinstance(headers.get(name), CustomSummary) for name in HEADERS]
        if parts and not any(custom):
            args, kwargs, embed = parts
            if embed != _NO_CALLBACKS:
                envelope["embed"] = json.dumps(embed)
        else:
            args, kwargs = (
                parts[at] if parts and not custom[at] else _redacted(summary) for at, summary in enumerate(self._summaries())
            )
            envelope["body"] = base64.b64encode(self.body).decode()
            if decoded and isinstance(decoded[2], dict) and (later := later_ids(decoded[2])):
                envelope["later"] = later
        if not parts:  # a summary is one string, which can only be hidden whole
            hidden = {path[0] for path in secrets}
            if not custom[0] and (has_names or "args" in hidden):
                args = str(REDACTED)
            if not custom[1] and "kwargs" in hidden:
                kwargs = str(REDACTED)
        if not (parts and secrets):
            return {"id": self.id, "args": args, "kwargs": kwargs, ENVELOPE: _encode_envelope(envelope)}
        named = {"names": secrets.pop(("args",), None), "nested": list(secrets.items())}
        envelope = {name: value for name, value in named.items() if value} | envelope
        return {"id": self.id, ENVELOPE: _encode_envelope(envelope), "args": args, "kwargs": kwargs}

    def may_have_calls(self) -> bool:
        """Return false if the body certainly has no signature. A serializer keeps a key's text, so nothing is decoded."""
        return self.task in MAPS or b"subtask_type" in self._decompressed()

    def call(self) -> list[Any]:
        """Return `args` and `kwargs` with their secrets: as plain JSON if the body is, and otherwise as summaries."""
        return (self._json_parts() or self._summaries())[:2]

    @classmethod
    def of(cls, arguments: Mapping[str, Any]) -> Message:
        """The reverse of `arguments`."""
        envelope = _decode_envelope(arguments[ENVELOPE])
        if "body" in envelope:
            body = base64.b64decode(envelope["body"])
        else:
            embed = envelope.get("embed") or _NO_CALLBACKS_JSON
            body = f"[{json.dumps(arguments['args'])}, {json.dumps(arguments['kwargs'])}, {embed}]".encode()
        return cls(_default_headers() | envelope["headers"], envelope["properties"], envelope["type"], envelope["coding"], body)

    def as_protocol_2(self, accept: Iterable[str] | None) -> Message | None:
        """Convert a task of protocol 1. Return `None` if this is no task, or its serializer is neither JSON nor in `accept`."""
        if "task" in self.headers and "id" in self.headers:
            return self
        try:
            fields = self._decode(["json", *(accept or ())])
        except (ContentDisallowed, DecodeError):
            return None
        if not (isinstance(fields, dict) and isinstance(fields.get("task"), str) and fields.get("id")):
            return None
        args, kwargs = fields.pop("args", ()), fields.pop("kwargs", {})
        embed = {name: fields.pop(name, None) for name in _NO_CALLBACKS}
        fields["group"] = fields.pop("taskset", None) or fields.get("group")
        fields.pop("utc", None)
        headers = {**self.headers, **fields, "argsrepr": saferepr(args), "kwargsrepr": saferepr(kwargs)}
        *content, body = serialization.dumps((args, kwargs, embed), serialization.registry.type_to_name[self.content_type])
        if method := headers.get("compression"):
            body, _ = compression.compress(body, method)
        return Message(headers, self.properties, content[0], content[1], ensure_bytes(body))

    def request(self, celery: Any, hostname: str, *, redelivered: bool = False) -> Any:
        """Return Celery's `Request`. Raises `ContentDisallowed` unless the application accepts the body's serializer."""
        payload = self.payload(celery)
        info = {**self.properties.get("delivery_info", {}), "redelivered": redelivered}
        message = SimpleNamespace(headers=self.headers, properties=self.properties, delivery_info=info, payload=payload)
        request = Request(message, app=celery, body=payload, headers=self.headers, decoded=True, hostname=hostname)
        request.request_dict.update(payload[2] or {}, is_eager=False)
        return request

    def context(self, celery: Any) -> Any:
        """Return what a result backend needs to find the task's chord, chain and errbacks. The task need not be registered."""
        args, kwargs, embed = self.payload(celery)
        return Context({**self.headers, **(embed or {})}, args=args, kwargs=kwargs)

    def payload(self, celery: Any) -> Any:
        """Return `args`, `kwargs` and the callbacks."""
        payload = self._decode(celery.conf.accept_content)
        if not isinstance(payload, list | tuple) or len(payload) != 3 or not isinstance(payload[1], Mapping):
            raise InvalidTaskError(f"the body of task {self.id} is not a list of arguments, keywords and callbacks")
        return payload

    def _decode(self, accept: Iterable[str] | None) -> Any:
        accepted = serialization.prepare_accept_content(accept)
        return serialization.loads(self._decompressed(), self.content_type, self.encoding, accept=accepted)

    def _decompressed(self) -> bytes:
        method = self.headers.get("compression")
        return compression.decompress(self.body, method) if method else self.body

    def _parts_with_calls(self, accept: Collection[str]) -> list[Any] | None:
        with suppress(Exception):  # the worker reports a message that cannot be read
            if accept and self.may_have_calls():
                args, kwargs, embed = self._decode(accept)
                return [args, kwargs, embed]
        return None

    def _summaries(self) -> list[str]:
        return [str(self.headers.get(name)).encode(errors="replace").decode() for name in HEADERS]

    def _json_parts(self) -> list[Any] | None:
        """Return the three parts of a JSON body, if encoding them again gives the same bytes."""
        if self.content_type != "application/json" or "compression" in self.headers:
            return None
        try:
            parts = msgspec.json.decode(self.body)
        except (ValueError, msgspec.MsgspecError, RecursionError):
            return None
        return parts if isinstance(parts, list) and len(parts) == 3 and json.dumps(parts).encode() == self.body else None
