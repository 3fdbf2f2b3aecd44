"""`rota jobs retry --followers`."""

from __future__ import annotations

from collections.abc import Sequence

from rota.admin.followers import cancelled_followers, find_stranded, retry_with_followers
from rota.admin.jobs import Where, was_applied
from rota.admin.records import changed_record
from rota.app import Rota
from rota.cli.audit import audit_jobs
from rota.cli.commands.jobs.bulk import FRESH, BulkOptions, Change, confirm, matching, matching_jobs, report_stranded
from rota.cli.output.console import echo
from rota.cli.output.humanize import plural
from rota.cli.output.json import write_json
from rota.model import FINAL, TRANSITIONS, State, Transition


def retry_matching(app: Rota, where: Where, options: BulkOptions, *, fresh: bool, stranded: bool) -> None:
    """Retry the jobs that match a filter, and their followers. All are found first, because parents must come first."""
    rows = matching_jobs(app, where, options.before)
    jobs = dict.fromkeys(find_stranded(app.store, rows), State.CANCELLED) if stranded else {row.id: row.state for row in rows}
    if options.dry_run:
        print_dry_run(app, jobs, options.as_json)
        return
    if jobs and not options.yes:
        followers = len(cancelled_followers(app.store, list(jobs))[1])
        confirm(f"Retry {plural(len(jobs))} and {plural(followers, 'follower')} in {app.store.url}{FRESH if fresh else ''}?")
    given, revived = retry_with_followers(app.store, list(jobs), app.now(), where.states, fresh=fresh)
    given = [each for each in given if was_applied(Transition.RETRY, each, where.states)]
    revived = [each for each in revived if was_applied(Transition.RETRY, each, FINAL)]
    audit_jobs(app, Transition.RETRY, None, given, revived, Change(Transition.RETRY, fresh=fresh).manner + matching(where))
    if options.as_json:
        write_json({"changed": [changed_record(each) for each in (*given, *revived)], "next": None})
    elif not jobs:
        echo("no matching jobs")
    else:
        echo(f"retried {len(given)} of {plural(len(jobs))}, and {plural(len(revived), 'follower')}")
    report_stranded(app, given, [*given, *revived] if stranded else revived, as_json=options.as_json)


def print_dry_run(app: Rota, jobs: dict[str, State], as_json: bool) -> None:
    allowed: Sequence[str] = [id for id, state in jobs.items() if state in TRANSITIONS[Transition.RETRY]]
    followers = len(cancelled_followers(app.store, allowed)[1])
    if as_json:
        counts = {state.value: sum(jobs[id] is state for id in allowed) for state in State}
        counts[State.CANCELLED.value] += followers
        write_json({"dry_run": True, "jobs": counts, "total": len(allowed) + followers})
    else:
        echo(f"would retry {plural(len(allowed))} and {plural(followers, 'follower')}")
