"""Decides which errors count as the same one, and how their types are shown."""

from __future__ import annotations

import re
from collections.abc import Iterable
from hashlib import blake2b

from rota.model.queries import MAX_ERROR_LENGTH

GROUP_ID_LENGTH = 10

_CUT_LENGTH = 200
"""How much counts of a message that is cut. Where the cut falls depends on the lengths of the message's numbers."""
_VARYING = re.compile(
    r"(?P<code>\b(?i:http(?:/[\d.]+)?|status|code|status_code|errno|error)\W{1,3}\d{1,3}\b|^[45]\d\d(?=:? [A-Z]))"
    r"|(?P<host>\b[a-z][a-z\d+]{1,15}://[^\s/?'\"]+/)[^\s'\"<>)]*[^\s'\"<>).,:;]"
    r"|(?<![^\s'\"(=])(?:~?/|[A-Z]:\\)[^\s'\"<>)]*[^\s'\"<>).,:;]"
    r"|\b[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}\b"
    r"|(?<![\w.+-])[\w.+-]+@[\w-]+(?:\.[\w-]+)+"
    r"|\b(?=\w{6})[^\W\d]*\d\w*"
    r"|\b\d\w*(?:[.,:-]\d\w*)*"
)
PUBLIC_NAMES = {f"rota.signals.{name}": f"rota.{name}" for name in ("Abandon", "Retry", "Snooze")}


def masked(reason: str) -> str:
    """Replace the numbers, ids, email addresses and paths in an error's message. A status code stays: it tells errors apart.

    >>> masked("order 4711 of ada@example.org (cus_9f3A61) timed out after 2.5s in S3")
    'order # of # (#) timed out after # in S3'
    >>> masked("HTTP 503 for order 503"), masked("402 Payment Required")
    ('HTTP 503 for order #', '402 Payment Required')
    >>> masked("cannot copy https://api.example/shops/acme?page=last to '/srv/acme.csv'.")
    "cannot copy https://api.example/# to '#'."
    """
    text = _VARYING.sub(_mask, reason[:MAX_ERROR_LENGTH])
    return text if len(reason) < MAX_ERROR_LENGTH else text[:_CUT_LENGTH]


def _mask(found: re.Match[str]) -> str:
    return found["code"] or (_VARYING.sub(_mask, found["host"]) if found["host"] else "") + "#"


def group_id(task: str, error_type: str, masked_reason: str) -> str:
    """Return the id of a group of errors. It is the same in every process, and shows nothing of the message."""
    return blake2b(ascii((task, error_type, masked_reason)).encode(), digest_size=GROUP_ID_LENGTH // 2).hexdigest()


def rest_id(task: str, error_type: str, groups: Iterable[str]) -> str:
    """Return the id of all errors of a task and type that are not in these groups."""
    return "-".join((group_id(task, error_type, "\0"), *sorted(groups)))


def is_group_id(text: str) -> bool:
    return all(len(each) == GROUP_ID_LENGTH for each in text.split("-"))


def is_in_group(id: str, task: str, error_type: str, reason: str) -> bool:
    """Return whether an error belongs to the group with this `group_id` or `rest_id`."""
    own, (_, *others) = group_id(task, error_type, masked(reason)), id.split("-")
    return own not in others and id == rest_id(task, error_type, others) if others else id == own


def public_name(error_type: str) -> str:
    """Return the name by which users import an exception, given the name under which it is stored.

    >>> public_name("rota.signals.Retry"), public_name("ValueError")
    ('rota.Retry', 'ValueError')
    """
    return PUBLIC_NAMES.get(error_type, error_type)


def error_text(error_type: str, reason: str) -> str:
    """Return what a search reads of an error: its message after each name of its type."""
    return "\n".join(f"{name}: {reason}" for name in dict.fromkeys((error_type, public_name(error_type))))
