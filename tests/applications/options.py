"""Turns the plain values of a plan into the arguments of Rota's API."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any
from zoneinfo import ZoneInfo

from applications.plans import KEYS, Options
from rota import Cron, Every, Limit

LIMITS = ("concurrency", "rate")
NOT_OPTIONS = ("n", "task", "script", "output", "meanwhile", "children")
"""The arguments of the action `enqueue` that `using` does not get."""
BERLIN = ZoneInfo("Europe/Berlin")
INTERVAL = 45


def parity(value: str) -> int:
    """The key of limits, fair share and `by`."""
    return ord(value[-1]) % 2


def cost(value: str) -> int:
    return 1 + 2 * parity(value)


def effective(spec: Options, defaults: Options) -> Options:
    """Return the options that the manual gives a task under these defaults."""
    excluded = ["at_most_once"] * (spec.get("retry") is not None) + ["pausable"] * ("at_most_once" in spec)
    if "size" in spec:
        excluded = ["at_most_once", "strict_steps", "pausable"]
    return {name: value for name, value in defaults.items() if name not in excluded} | spec


def task_options(spec: Options) -> Options:
    """Return the arguments of `Rota.task` or `Rota.batch`, or the app's `defaults`."""
    options = {name: value for name, value in spec.items() if name not in ("steps", "computed", "max_delay")}
    options |= KEYS.get(spec.get("key"), {}) | call_defaults(spec)
    if spec.get("retry") is not None:
        options["retry"] = float(spec["retry"])  # a small integer is refused as a count
    if "computed" in spec and "key" in spec:
        options["key"] = lambda value: spec["key"]
    if "computed" in spec and "sequence" in spec:
        options["sequence"] = lambda value: spec["sequence"]
    options |= {name: parity for name in ("by", "fair") if name in spec}
    return options | {kind: Limit(**limit_options(kind, spec[kind])) for kind in LIMITS if kind in spec}


def call_defaults(spec: Options) -> Options:
    """Return the key, the delays and the sequence that a task declares."""
    names = ("key", "delay", "max_delay") if spec.get("key") == "debounce" else ("key", "delay", "sequence", "halt")
    return {name: spec[name] for name in names if name in spec}


def switched_off(spec: Options, call: Options, *, follows: bool) -> Options:
    """Return the value that switches off each declared option that does not go with a call."""
    if "key" in call:
        key_until = "started" if call["key"] == "debounce" else "finished"
        no_sequence = {"sequence": False, "halt": False} if call["key"] == "debounce" else {}
        return {"key_until": key_until, "replace": False, "max_delay": False} | no_sequence
    if spec.get("key") == "debounce" and (follows or "sequence" in call):
        names = ["key", "max_delay"]
    else:
        names = ["max_delay"] if "run_at" in call else []
    return dict.fromkeys(names, False)


def declared_options(task: str, spec: Options, defaults: Options) -> Options:
    """Return the arguments that declare a task. What equals a default is left to that default."""
    own = {name: value for name, value in spec.items() if name not in defaults or defaults[name] != value}
    return {"name": task} | ({} if "retry" in defaults else {"retry": "5s"}) | task_options(own)


def limit_options(kind: str, limit: Options) -> Options:
    """Return the arguments of `Limit`. The `size` of a plan's rate is the seconds between starts."""
    made = {"size": limit_size(kind, limit["size"]), "key": parity, "cost": cost, "name": limit_name("", kind, limit)}
    return {name: made.get(name, value) for name, value in limit.items()}


def limit_size(kind: str, size: int) -> int | str:
    return f"1/{size}s" if kind == "rate" else size


def limit_name(task: str, kind: str, limit: Options) -> str:
    """Named limits are shared if they agree in all but their cost."""
    if "name" in limit:
        return "-".join(map(str, (kind, limit["size"], limit.get("burst"), "key" in limit)))
    return f"{kind} of {task}" + " by value" * ("key" in limit)


def job_options(call: Options, now: datetime) -> Options:
    """Return the arguments of `using`. The caller replaces `after` and `connection` with real ones."""
    options = {name: value for name, value in call.items() if name not in NOT_OPTIONS} | KEYS.get(call.get("key"), {})
    return options | ({"run_at": now + timedelta(seconds=call["run_at"])} if "run_at" in call else {})


def timing_options(timing: Options, now: datetime) -> tuple[Any, Options]:
    """Return `Cron` or `Every`, and its arguments. Their zones are such that a run in UTC would have another time."""
    options = {name: value for name, value in timing.items() if name != "cron"}
    options |= {name: now + timedelta(seconds=timing[name]) for name in ("start", "until") if name in timing}
    if "cron" in timing:
        return Cron, options | {"expression": "*/2 * * * *"} | ({"zone": "Asia/Kathmandu"} if "zone" in timing else {})
    if "zone" in timing:  # it began in summer
        start = options.get("start", now + timedelta(seconds=10)).astimezone(BERLIN) - timedelta(days=182)
        return Every, options | {"interval": "1d", "zone": BERLIN, "start": start}
    return Every, options | {"interval": INTERVAL}
