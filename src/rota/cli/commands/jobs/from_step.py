"""The dry run and the confirmation of `rota jobs retry --from-step`."""

from __future__ import annotations

from rota._utils.formats import plural
from rota.admin.dependencies.followers import cancelled_followers
from rota.admin.records import step_record
from rota.admin.steps.retry_plan import RetryPlan, retry_plan
from rota.app import Rota
from rota.cli.commands.jobs.bulk import confirm
from rota.cli.output.console import echo
from rota.cli.output.json import write_json
from rota.model import JobRow, State


def preview_from_step(app: Rota, job: JobRow, step: str, *, followers: bool, keep_signals: bool, as_json: bool) -> None:
    plan, revived = retry_plan(app.store, job, step), _followers(app, job, followers)
    if as_json:
        counts = {state.value: (state is job.state) + revived * (state is State.CANCELLED) for state in State}
        steps = {"again": [step_record(each) for each in plan.again], "kept": [step_record(each) for each in plan.kept]}
        signals = {"signals": dict.fromkeys(plan.signals, "kept" if keep_signals else "forgotten")}
        write_json({"dry_run": True, "jobs": counts, "total": 1 + revived} | steps | signals)
        return
    echo(f"{job.id}  would be retried from the step {step!r}{_with(revived)} (is {job.state})")
    _print_plan(plan, keep_signals, err=False)


def confirm_from_step(app: Rota, job: JobRow, step: str, *, followers: bool, keep_signals: bool) -> None:
    """List what will run again, and ask. Raises `MoveRefused` if the job changes before the answer."""
    _print_plan(retry_plan(app.store, job, step), keep_signals, err=True)
    confirm(f"Retry job {job.id} ({job.task}, {job.state}) from the step {step!r}{_with(_followers(app, job, followers))}?")
    retry_plan(app.store, app.get(job.id).row, step).check_current(job.claim, job.state)


def _followers(app: Rota, job: JobRow, wanted: bool) -> int:
    return len(cancelled_followers(app.store, [job.id])[1]) if wanted else 0


def _with(followers: int) -> str:
    return f", with {plural(followers, 'follower')}" if followers else ""


def _print_plan(plan: RetryPlan, keep_signals: bool, *, err: bool) -> None:
    if plan.signals and not keep_signals:
        echo(f"forgets signals: {', '.join(plan.signals)} (pass --keep-signals if they will not be sent again)", err=err)
    echo("runs again:", err=err)
    for name, effect in plan.effects(keep_signals):
        echo(f"  {name}: {effect}", err=err)
    echo(f"kept: {plan.kept_names() or 'nothing'}", err=err)
