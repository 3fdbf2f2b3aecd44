"""`rota jobs retry --from-step`: shows what would run again, and selects the jobs that can be retried from the step."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from rota._utils.formats import plural
from rota.admin.bulk import Change
from rota.admin.dependencies.followers import cancelled_followers
from rota.admin.records import step_record
from rota.admin.steps.retry_plan import RetryPlan, retry_plan
from rota.app import Rota
from rota.cli.output.console import confirm, echo
from rota.cli.output.json import write_json
from rota.cli.output.secrets import shown_steps
from rota.model import JobRow, State
from rota.rules.steps.restarts import links_from_step
from rota.stores.previews import previews


class StepFilter:
    """Leaves out the matches of a filter that lack a step, and reports them."""

    def __init__(self, app: Rota, step: str) -> None:
        self._store = previews(app.store)
        self._step = step
        self._has_reported = False

    def select(self, rows: Iterable[JobRow]) -> Iterator[JobRow]:
        """Yield the jobs that have saved the step. The first call that is read to its end reports the others."""
        lacking = 0
        for job in rows:
            if links_from_step(self._store.steps(job.id), self._step):
                yield job
            else:
                lacking += 1
        if lacking and not self._has_reported:
            echo(f"skipping {plural(lacking)} without that saved step: a plain retry runs a step that is not saved", err=True)
        self._has_reported = True


def preview_from_step(app: Rota, job: JobRow, change: Change, as_json: bool) -> None:
    plan = _plan(app, job, change)
    revived = _followers(app, job, change)
    if as_json:
        counts = {state.value: (state is job.state) + revived * (state is State.CANCELLED) for state in State}
        steps = {"again": [step_record(each) for each in plan.again], "kept": [step_record(each) for each in plan.kept]}
        signals = {"signals": dict.fromkeys(plan.signals, "kept" if change.keep_signals else "forgotten")}
        write_json({"dry_run": True, "jobs": counts, "total": 1 + revived} | steps | signals)
        return
    echo(f"{job.id}  would be retried from the step {plan.step!r}{_with(revived)} (is {job.state})")
    _print_plan(plan, change.keep_signals, err=False)


def confirm_from_step(app: Rota, job: JobRow, change: Change) -> None:
    """List what will run again, and ask. Raises `MoveRefused` if the job changes before the answer."""
    plan = _plan(app, job, change)
    revived = _followers(app, job, change)
    _print_plan(plan, change.keep_signals, err=True)
    confirm(f"Retry job {job.id} ({job.task}, {job.state}) from the step {plan.step!r}{_with(revived)}?")
    _plan(app, app.get(job.id).row, change).check_current(job.claim, job.state)


def print_example(app: Rota, job: JobRow, change: Change) -> None:
    """List what will run again in one of many jobs."""
    echo(f"for example, in job {job.id}:", err=True)
    _print_plan(_plan(app, job, change), change.keep_signals, err=True)


def _plan(app: Rota, job: JobRow, change: Change) -> RetryPlan:
    return retry_plan(app.store, job, change.from_step or "").without_secrets(shown_steps(app, job))


def _followers(app: Rota, job: JobRow, change: Change) -> int:
    return len(cancelled_followers(app.store, [job.id]).causes) if change.followers else 0


def _with(followers: int) -> str:
    return f", with {plural(followers, 'follower')}" if followers else ""


def _print_plan(plan: RetryPlan, keep_signals: bool, *, err: bool) -> None:
    if plan.signals and not keep_signals:
        echo(f"forgets signals: {', '.join(plan.signals)} (pass --keep-signals if they will not be sent again)", err=err)
    echo("runs again:", err=err)
    for name, effect in plan.effects(keep_signals):
        echo(f"  {name}: {effect}", err=err)
    echo(f"kept: {plan.kept_names() or 'nothing'}", err=err)
