"""Concurrency and rate limits: their use, the jobs under them, overrides and pauses."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import groupby

from werkzeug.wrappers import Response

from rota._utils.clock import SECOND
from rota.admin import limit_jobs
from rota.admin.audit import limit_subject, overrides_by
from rota.admin.limits import change_key_size, closed_first, limits_of_key, list_limits, pauses, sample_limits, set_size
from rota.admin.limits.shown import hidden_keys
from rota.codec.values import brief
from rota.dashboard import forms, states
from rota.dashboard.actions import pause_subject, refusal
from rota.dashboard.formats import duration
from rota.dashboard.page import RUNNING_AT_PAUSE, Page, Subject
from rota.dashboard.urls import local_url
from rota.errors import ConfigError, NotSupported
from rota.model import LimitRow
from rota.rules.limits.key_text import sized_key
from rota.rules.limits.sizes import Size, own_burst
from rota.rules.limits.status import LimitPause, LimitStatus, burst_phrase, is_closed
from rota.stores.partitions import MAX_SAMPLED
from rota.stores.previews import previews

_MAX_PARTITIONS = 10
"""The most partitions that are listed for one limit. A keyed limit can have one for each customer."""
_MAX_CLOSED = 50
"""The most paused or cooling partitions that are listed before those."""
_MAX_SIZED = 50
"""The most partitions that are listed after those, because their keys have sizes of their own."""


def index(page: Page, problem: str | None = None) -> Response:
    """Show the limits. With a `problem`, the submitted override form is shown again."""
    listed_at = page.now  # before the pauses are read
    statuses, is_sampled = sample_limits(page.store, page.app._core.limit_registry, page.app.now(), MAX_SAMPLED)
    limits = [list(partitions) for _, partitions in groupby(statuses, lambda limit: limit.name)]
    declared = {} if page.app._core.limit_registry is None else page.app._core.limit_registry.declared()
    values = page.request.args
    name = values.get("name")
    key = ""
    jobs = None
    if name:
        partitions = [each for each in statuses if each.name == name]
        key, is_hidden = _chosen_key(page, name, partitions)
        if is_sampled and key and all(each.key != key for each in partitions):
            found = limits_of_key(page.store, page.app._core.limit_registry, page.app.now(), key)
            partitions += [each for each in found if (each.name, each.key) == (name, key)]
        listed = {name: _listed(partitions, key)}
        hidden = {name: _hidden(page, name, [each for _, each in listed[name] if each.key != key])}
        if is_hidden:
            hidden[name].add(key)
        with suppress(NotSupported):
            jobs = limit_jobs(previews(page.store), name, key)
    else:
        listed = {partitions[0].name: _listed(partitions, None) for partitions in limits}
        hidden = {limit: _hidden(page, limit, [each for _, each in rows]) for limit, rows in listed.items()}
    return page.render(
        "limits.html",
        limits=limits,
        setters=overrides_by(page.store, [partitions[0] for partitions in limits]),
        unkeyed={name for name, limit in declared.items() if limit.key is None},
        listed=listed,
        hidden=hidden,
        key_sizes={
            each[0].name: _key_sizes(each, listed[each[0].name], hidden[each[0].name])
            for each in limits
            if each[0].name in listed
        },
        shown_pauses={limit: [states.pause(each.pause) for _, each in rows if each.pause] for limit, rows in listed.items()},
        listed_at=listed_at,
        is_sampled=is_sampled,
        burst_phrase=burst_phrase,
        name=name,
        key=key,
        origin={"name": name, "key": None if name and key in hidden[name] else key},
        jobs=jobs,
        problem=problem,
        live=problem is None,
        status=200 if problem is None else 400,
    )


def _key_sizes(partitions: list[LimitStatus], rows: list[tuple[int, LimitStatus]], hidden: set[str]) -> list[str]:
    """Return the states for the form in which a key is typed. One state stands for the keys that have no row."""
    shown = [each for _, each in rows if each.key_size and each.key not in hidden]
    own = [states.size(each.key_size, each.key_burst, each.key) for each in shown]
    return [states.size(None, None), *own, states.key_sizes(partitions)]


def _chosen_key(page: Page, name: str, partitions: list[LimitStatus]) -> tuple[str, bool]:
    """Return the key whose jobs are requested, and whether it is hidden. The link of a hidden key gives its rank instead."""
    values = page.request.args

    def is_hidden(key: str) -> bool:
        own: Sequence[LimitStatus | LimitRow] = [each for each in partitions if each.key == key]
        if not own and partitions and key and "\0" not in key:  # the partitions may be a sample
            own = page.store.find_partitions([(name, key)])
        own = own or [LimitRow(name, key, running=0, held=0)]
        return key in _hidden(page, name, [*own, *partitions[:_MAX_PARTITIONS]])

    if "rank" not in values and not is_hidden(key := values.get("key", "")):  # a guess of a secret must not be confirmed
        return key, False
    key = dict(enumerate(each.key for each in partitions)).get(forms.integer(values, "rank") or 0, "")
    return key, is_hidden(key)


def _hidden(page: Page, name: str, partitions: Sequence[LimitStatus | LimitRow]) -> set[str]:
    return hidden_keys(page.store, page.app._core.limit_registry, page.site.redactor, name, partitions)


def _listed(partitions: list[LimitStatus], key: str | None) -> list[tuple[int, LimitStatus]]:
    """Return the partition of `key`, or else the paused and cooling, the fullest and those with their own size, with ranks."""
    ranks = {each.key: rank for rank, each in enumerate(partitions)}
    if key in ranks:
        return [(ranks[key], partitions[ranks[key]])]
    closed = closed_first(filter(is_closed, partitions))[:_MAX_CLOSED]
    others = [each for each in partitions if not is_closed(each)]
    sized = [each for each in others[_MAX_PARTITIONS:] if each.key_size][:_MAX_SIZED]
    return [(ranks[each.key], each) for each in (*closed, *others[:_MAX_PARTITIONS], *sized)]


def _stored_size(page: Page, name: str, key: str | None) -> Size | None:
    if key is None:
        return page.store.overrides().get(name)
    return page.store.find_key_sizes([(name, key)]).get((name, key))


def refused_override(page: Page) -> Response:
    """Show the form again. The fields that the user left as they were get the values that are stored now."""
    name = page.request.form["name"]
    size = _stored_size(page, name, _target(page, name).key)
    return refusal(page, {"size": str(size or _whole_size(page, name)), "burst": str(own_burst(size) or "")})


def _whole_size(page: Page, name: str) -> str:
    """Return the size that holds for keys without their own, or an empty string if it is unknown."""
    statuses = list_limits(page.store, page.app._core.limit_registry, page.app.now(), stored=[])
    return next((each.size or "" for each in statuses if each.name == name), "")


def current_size(page: Page) -> list[Subject]:
    name = page.request.form["name"]
    target = _target(page, name)
    size = _stored_size(page, name, target.key)
    text = "is not overridden" if size is None else f"is set to {size}{burst_phrase(own_burst(size))}"
    state = states.size(None if size is None else str(size), own_burst(size), None if target.is_secret else target.key)
    if state not in page.seen and target.key is not None and _is_among_unchanged_sizes(page, name, target.key):
        return []
    return [Subject(state, f"The size of {target.subject} {text}.")]


def _is_among_unchanged_sizes(page: Page, name: str, key: str) -> bool:
    statuses, _ = sample_limits(page.store, page.app._core.limit_registry, page.app.now(), MAX_SAMPLED)
    partitions = [each for each in statuses if each.name == name]
    return states.key_sizes(partitions) in page.seen and any(sized_key(each.key) == key for each in partitions)


def override(page: Page) -> Response:
    form = page.request.form
    name = form["name"]
    size = None if "clear" in form else form["size"].strip()
    key = form.get("key", "").strip()
    try:
        burst = None if not size else _burst(form.get("burst", "").strip())
        if key:
            return _override_key(page, name, size or None, key, burst)
        stored, warning = set_size(page.store, page.app._core.limit_registry, name, size, page.app.now(), burst=burst)
    except ConfigError as error:
        return index(page, str(error))
    done = f"cleared the override of limit {name!r}" if size is None else f"set limit {name!r} to {size!r}{burst_phrase(burst)}"
    page.audit("override", done, subject=limit_subject(name), value=None if stored is None else str(stored))
    if warning:
        return page.redirect(_origin(page), f"Stored the override, but {warning}.", succeeded=False)
    return page.redirect(_origin(page), f"{done[0].upper()}{done[1:]}.")


def _burst(text: str) -> int | None:
    if text and not re.fullmatch(r"[0-9]{1,10}", text):
        raise ConfigError(f"burst {brief(text)}: enter a whole number, or nothing to keep the limit's burst")
    return int(text) if text else None


def _override_key(page: Page, name: str, size: str | None, key: str, burst: int | None) -> Response:
    registry = page.app._core.limit_registry
    now = page.app.now()
    done, warning = change_key_size(page.store, registry, page.site.redactor, name, size, key, now, burst)
    if done is not None:
        page.audit("override", done)
    message = f"{done[0].upper()}{done[1:]}" if done else "That key has no size of its own"
    message += f"{', but' if done else ', and'} {warning}" if warning else "."
    return page.redirect(_origin(page), message, succeeded=bool(done and not warning))


def current_pause(page: Page) -> list[Subject]:
    name = page.request.form["name"]
    target = _target(page, name)
    pause = pauses.current_pause(page.store, name, target.key, page.now)
    if pause is None:
        return []
    # A form in which the key is typed cannot list the pauses of all keys, so it carries the time of its page.
    is_new = pause.at >= (forms.integer(page.request.form, "listed") or 0)
    return [pause_subject(target.subject, pause)] if is_new or _would_shorten(page, pause) else []


def _would_shorten(page: Page, pause: LimitPause) -> bool:
    seconds = forms.integer(page.request.form, "seconds")
    if seconds is None or not page.path.endswith("/pause"):
        return False
    return pause.until is None or page.now + seconds * SECOND < pause.until


def pause(page: Page) -> Response:
    name = page.request.form["name"]
    seconds = forms.integer(page.request.form, "seconds")
    target = _target(page, name)
    warning = pauses.pause(page.store, page.app._core.limit_registry, name, target.key, seconds, page.operator, page.app.now())
    length = "" if seconds is None else f" for {duration(seconds * SECOND)}"
    page.audit("pause", f"paused {target.subject}{length}")
    if warning := warning or target.warning:
        return page.redirect(_origin(page), f"Paused {target.subject}{length}, but {warning}", succeeded=False)
    return page.redirect(_origin(page), f"Paused {target.subject}{length}. {RUNNING_AT_PAUSE}")


def resume(page: Page) -> Response:
    name, registry = page.request.form["name"], page.app._core.limit_registry
    target = _target(page, name)
    if not pauses.resume(page.store, registry, name, target.key, page.app.now()):
        return page.redirect(_origin(page), f"There was no pause or cooldown of {target.subject}.", succeeded=False)
    page.audit("resume", f"resumed {target.subject}")
    return page.redirect(_origin(page), f"Resumed {target.subject}. {pauses.DELAY_HINT.capitalize()}.")


def _origin(page: Page) -> str:
    """Return the page on which the form was, which the query of its action names."""
    return local_url("limits", name=page.request.args.get("name"), key=page.request.args.get("key"))


def _target(page: Page, name: str) -> pauses.Target:
    typed = page.request.form.get("key", "").strip() or None
    return pauses.target_of(page.store, page.app._core.limit_registry, page.site.redactor, name, typed)
