"""Sends the table's cases along routes, and compares each stored job with that of `enqueue`."""

import json
import re
from contextlib import nullcontext
from dataclasses import replace
from functools import cache

import psycopg
from msgspec.structs import asdict

from rota import ConfigError
from rota._utils.clock import SECOND
from rota.model import Filter, State, Transition
from support.routes.senders import ENQUEUE, Refused, Site, run_schedules
from support.routes.table import CASES, DEFAULTS, PARENT, Case, differences, refusal

DAY = 86_400 * SECOND
ROUTE_FACTS = ("rota.schedule", "rota.parameters")
"""The members of a job's context that a schedule and Django add."""


def wrong_cells(new_site, url, routes):
    """Return a line for each case that a route neither stores as `enqueue` does, nor refuses as the table says."""
    wrong = []
    for defaults in ({}, DEFAULTS):
        cases = [case for case in CASES if case.defaults == defaults]
        with new_site(url, defaults) as site:
            declare(site, cases)
            for route in routes:
                wrong += [f"{route}, {case.name}: {fault}" for case in cases if (fault := fault_of(site, route, case))]
    return wrong


def wrong_transactions(new_site, url, routes):
    """Return a line for each route whose job outlives a rollback, or is not that of `enqueue` after a commit."""
    [case] = [case for case in CASES if case.name == "task over defaults"]
    wrong = []
    with new_site(url, case.defaults) as site:
        declare(site, [case])
        for route in routes:
            jobs, error = outcome(site, route, with_key(case, route.kind == "post"), site.transaction(route, commit=False))
            if jobs or error:
                wrong.append(f"{route}, rollback: {error or 'the job is stored'}")
            if fault := fault_of(site, route, case, site.transaction(route, commit=True)):
                wrong.append(f"{route}, commit: {fault}")
    return wrong


def declare(site, cases):
    for case in cases:
        site.task(case)
    site.app.declare()


def with_key(case, needs_key):
    return replace(case, using=case.using | {"key": "k"}) if needs_key and "key" not in case.options else case


def fault_of(site, route, case, transaction=None):
    needs_key = route.kind == "post"
    if not route.switches_off and case.using.get("key") is False:
        case = replace(case, using=case.using | {"key": None})
    jobs, error = outcome(site, route, with_key(case, needs_key), transaction)
    if pattern := refusal(route, case):
        if jobs or not re.search(pattern, error):
            return f"expected the refusal {pattern!r}, got {len(jobs)} jobs and {error!r}"
        return None
    if error or len(jobs) != 1:
        return f"expected one job, got {len(jobs)} and {error!r}"
    expected = jobs_of_enqueue(needs_key, route.switches_off)[case.name] | differences(route, case)
    return ", ".join(
        f"{name} is {value!r}, not {expected[name]!r}" for name, value in jobs[0].items() if value != expected[name]
    )


@cache
def jobs_of_enqueue(needs_key, switches_off=True):
    """Return the job that `enqueue` stores for each case, by the case's name."""
    jobs = {}
    with Site("memory://", {}) as plain, Site("memory://", DEFAULTS) as with_defaults:
        for case in CASES if switches_off else map(Case.outside_python, CASES):
            [jobs[case.name]], _ = outcome(with_defaults if case.defaults else plain, ENQUEUE, with_key(case, needs_key))
    return jobs


def outcome(site, route, case, transaction=None):
    """Send a case, and return the stored jobs and the text of the error. The jobs and their keys are then deleted."""
    if case.using.get("after") is PARENT:
        case = replace(case, using=case.using | {"after": site.app.named("parent").using(queue="idle").enqueue().id})
    error = ""
    with site.until_read:
        try:
            with transaction or nullcontext():
                route.send(site, case)
        except (ConfigError, Refused, psycopg.Error) as raised:
            error = str(raised)
        if route.kind == "schedule":
            run_schedules(site)
        store = site.app.store
        rows = store.find(Filter(tuple(State)), 10)
        keys = store.list_keys(10)
        jobs = [comparable(store, row, keys) for row in rows if row.task != "parent"]
    store.change(Transition.DELETE, [row.id for row in rows])
    for key in keys:
        store.delete_key(key)
    return jobs, error


def comparable(store, row, keys):
    """Return all that is stored for a job, without what depends on its identity or on when it was sent."""
    job = asdict(row)
    del job["id"], job["task"], job["created_at"]
    for name in ("due", "expires_at", "max_due", "not_before"):
        if job[name] is not None and abs(job[name] - row.created_at) < DAY:
            job[name] -= row.created_at
    arguments = json.loads(row.args)
    job["args"] = arguments.get("*") or list(arguments.values())
    job["context"] = {name: value for name, value in json.loads(row.context or "{}").items() if name not in ROUTE_FACTS}
    job["after"] = [(link.n, link.strict) for link in store.links(row.id, 10) if link.parent]
    job["lasting keys"] = [
        (key.key, key.expires_at and key.expires_at - key.created_at) for key in keys if key.task == row.task
    ]
    return job
