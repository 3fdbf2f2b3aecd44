"""A job's changes as server-sent events, whose ids record what the client has."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from hashlib import blake2s
from urllib.parse import parse_qsl, urlencode

from rota.http.context import Context
from rota.http.poller import Update
from rota.http.problems import HttpError
from rota.rules.options import MAX_INT32

END = "end"
"""The id of the last event."""
_ID = re.compile(r"(\w*)\.(\w*)\.((?:[^&=]+=[0-9]{1,10}(?:&|$))*)", re.ASCII)


@dataclass
class Cursor:
    """Digests of the last status and progress that were sent, and the number of the last item of each stream."""

    status: str = ""
    progress: str = ""
    after: dict[str, int] = field(default_factory=dict)

    @classmethod
    def parse(cls, id: str) -> Cursor:
        if not id:
            return cls()
        if match := _ID.fullmatch(id):
            after = {name: int(n) for name, n in parse_qsl(match[3])}
            if all(n <= MAX_INT32 for n in after.values()):
                return cls(match[1], match[2], after)
        raise HttpError(422, "Last-Event-ID is not the id of an event: send it as it was received", parameter="Last-Event-ID")

    def __str__(self) -> str:
        return f"{self.status}.{self.progress}.{urlencode(self.after)}"

    def advance(self, context: Context, update: Update) -> Iterator[str]:
        """Yield the events that the client lacks. A job's status follows the items that it emitted before."""
        secrets = context.secrets(update.row)
        for name, item in update.items:
            self.after[name] = item.n
            value = context.redactor.payload(json.dumps(item.value))
            step = secrets.text(item.step)
            yield event("item", self, {"stream": name, "n": item.n, "value": value, "step": step, "try_id": item.try_id})
        if update.more:
            return
        job = context.shown(update.row)
        if (digest := _digest([job["status"], update.row.claim])) != self.status:
            self.status = digest
            yield event("status", self, {"status": job["status"], "attempt": job["attempt"]})
        if job["progress"] is not None and (digest := _digest(job["progress"])) != self.progress:
            self.progress = digest
            yield event("progress", self, job["progress"])
        if update.row.state.final:
            yield event("end", END, job)


def event(name: str, id: Cursor | str, data: object) -> str:
    """The data is ASCII JSON and the id is percent-encoded, so neither can contain a line break."""
    return f"event: {name}\nid: {id}\ndata: {json.dumps(data, separators=(',', ':'))}\n\n"


def _digest(value: object) -> str:
    return blake2s(json.dumps(value).encode(), digest_size=6).hexdigest()
