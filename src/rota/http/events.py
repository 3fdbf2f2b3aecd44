"""A job's changes as server-sent events, whose ids record what the client has."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from hashlib import blake2s
from urllib.parse import parse_qsl, urlencode

from rota.admin.steps.shown import PLACEHOLDER
from rota.http.context import Context
from rota.http.poller import Update
from rota.http.problems import HttpError
from rota.rules.options import MAX_INT32
from rota.rules.steps.names import step_of
from rota.stores.base import Store
from rota.tasks.redaction.values import REDACTED

END = "end"
"""The id of the last event."""
_ID = re.compile(r"(\w*)\.(\w*)\.((?:[^&=]+=[0-9]{1,10}(?:&|$))*)", re.ASCII)


@dataclass
class Cursor:
    """Digests of the last status and progress that were sent, and the number of the last item of each stream."""

    status: str = ""
    progress: str = ""
    after: dict[str, int] = field(default_factory=dict)
    shown: dict[str, str] = field(default_factory=dict)
    """The name under which the client knows each stream: the one that it gave, or else one without the job's secrets."""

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
        return f"{self.status}.{self.progress}.{urlencode({self.shown[name]: n for name, n in self.after.items()})}"

    def resolve(self, true_names: dict[str, str]) -> None:
        """Take the true name of each stream that the client has named, in the query or in the id."""
        self.after = {true_names[given]: n for given, n in self.after.items()}
        self.shown = {name: given for given, name in true_names.items()}

    def advance(self, context: Context, update: Update) -> Iterator[str]:
        """Yield the events that the client lacks. A job's status follows the items that it emitted before."""
        secrets = context.secrets(update.row)
        for name, item in update.items:
            self.after[name] = item.n
            if name not in self.shown:
                masked = secrets.delivered_text(name)
                self.shown[name] = name if masked == name else masked.replace(REDACTED, _placeholder(update.row.id, name))
            value = secrets.delivered_item(item.value)
            step = secrets.delivered_text(item.step)
            stream = self.shown[name]
            yield event("item", self, {"stream": stream, "n": item.n, "value": value, "step": step, "try_id": item.try_id})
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


def true_streams(store: Store, job: str, given: Iterable[str]) -> dict[str, str]:
    """Return the true name of each stream by the name that a client gave, which it may have from an event. It blocks."""
    stored = [step_of(link.name) for link in store.last_items(job)]
    return {each: next((name for name in stored if _placeholder(job, name) in each), each) for each in given}


def _placeholder(job: str, stream: str) -> str:
    """The digest keeps a job's streams distinct, and stays the same when the job begins another."""
    return f"{PLACEHOLDER} {_digest([job, stream])}]"


def event(name: str, id: Cursor | str, data: object) -> str:
    """The data is ASCII JSON and the id is percent-encoded, so neither can contain a line break."""
    return f"event: {name}\nid: {id}\ndata: {json.dumps(data, separators=(',', ':'))}\n\n"


def _digest(value: object) -> str:
    return blake2s(json.dumps(value).encode(), digest_size=6).hexdigest()
