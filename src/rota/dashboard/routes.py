"""The dashboard's URLs. Only POST requests change anything, and each is an `Action`."""

from werkzeug.routing import Map, Rule

from rota.dashboard.actions import Action
from rota.dashboard.views import (
    arguments,
    audit,
    bulk,
    failures,
    from_step,
    job,
    jobs,
    limits,
    messages,
    metrics,
    overview,
    queues,
    schedules,
    signal_form,
    stores,
    tasks,
    workers,
    workflows,
)

ROUTES = Map(
    [
        Rule("/", endpoint=overview.show, methods=["GET"]),
        Rule("/queues", endpoint=queues.index, methods=["GET"]),
        Rule("/queues/pause", endpoint=Action(queues.pause, queues.current_pause), methods=["POST"]),
        Rule("/queues/resume", endpoint=Action(queues.resume, queues.current_pause), methods=["POST"]),
        Rule("/tasks", endpoint=tasks.index, methods=["GET"]),
        Rule("/tasks/pause", endpoint=Action(tasks.pause, tasks.current_pause), methods=["POST"]),
        Rule("/tasks/resume", endpoint=Action(tasks.resume, tasks.current_pause), methods=["POST"]),
        Rule("/jobs", endpoint=jobs.index, methods=["GET"]),
        Rule("/jobs/change", endpoint=bulk.confirm, methods=["GET"]),
        Rule("/jobs/change", endpoint=Action(bulk.change, bulk.current_jobs, bulk.refuse), methods=["POST"]),
        Rule("/jobs/count", endpoint=Action(bulk.continue_count, None), methods=["POST"]),
        Rule("/jobs/post", endpoint=messages.form, methods=["GET"]),
        Rule("/jobs/post", endpoint=Action(messages.post, job.current_workflow, messages.form), methods=["POST"]),
        Rule("/jobs/signal", endpoint=signal_form.form, methods=["GET"]),
        Rule("/jobs/signal", endpoint=Action(signal_form.send, job.current_workflow, signal_form.form), methods=["POST"]),
        Rule("/jobs/from-step", endpoint=from_step.form, methods=["GET"]),
        Rule("/jobs/from-step", endpoint=Action(from_step.retry, job.current_workflow, from_step.form), methods=["POST"]),
        Rule("/jobs/new", endpoint=arguments.new_form, methods=["GET"]),
        Rule("/jobs/new", endpoint=Action(arguments.new, None), methods=["POST"]),
        Rule("/jobs/arguments", endpoint=arguments.edit_form, methods=["GET"]),
        Rule("/jobs/arguments", endpoint=Action(arguments.edit, arguments.current, arguments.edit_form), methods=["POST"]),
        Rule("/jobs/stack", endpoint=Action(job.stack, None), methods=["POST"]),
        Rule("/jobs/<id>", endpoint=job.show, methods=["GET"]),
        Rule("/workflows", endpoint=workflows.index, methods=["GET"]),
        Rule("/failures", endpoint=failures.index, methods=["GET"]),
        Rule("/workers", endpoint=workers.index, methods=["GET"]),
        Rule("/workers/quiet", endpoint=Action(workers.quiet, workers.current), methods=["POST"]),
        Rule("/workers/resume", endpoint=Action(workers.resume, workers.current), methods=["POST"]),
        Rule("/workers/stop", endpoint=Action(workers.stop, workers.current), methods=["POST"]),
        Rule("/limits", endpoint=limits.index, methods=["GET"]),
        Rule("/limits/pause", endpoint=Action(limits.pause, limits.current_pause), methods=["POST"]),
        Rule("/limits/resume", endpoint=Action(limits.resume, limits.current_pause), methods=["POST"]),
        Rule(
            "/limits/override", endpoint=Action(limits.override, limits.current_size, limits.refused_override), methods=["POST"]
        ),
        Rule("/schedules", endpoint=schedules.index, methods=["GET"]),
        Rule("/schedules/show", endpoint=schedules.show, methods=["GET"]),
        Rule("/schedules/edit", endpoint=schedules.form, methods=["GET"]),
        Rule("/schedules/edit", endpoint=Action(schedules.save, schedules.current, schedules.form), methods=["POST"]),
        Rule("/schedules/pause", endpoint=Action(schedules.pause, schedules.current), methods=["POST"]),
        Rule("/schedules/resume", endpoint=Action(schedules.resume, schedules.current_pause), methods=["POST"]),
        Rule("/schedules/delete", endpoint=Action(schedules.delete, schedules.current), methods=["POST"]),
        Rule("/schedules/run", endpoint=Action(schedules.run, schedules.current), methods=["POST"]),
        Rule("/audit", endpoint=audit.index, methods=["GET"]),
        Rule("/metrics", endpoint=metrics.scrape, methods=["GET"]),
    ],
    merge_slashes=False,  # its redirects are absolute, and would lose a proxy's prefix
)

STORES_ROUTES = Map(
    [
        Rule("/", endpoint=stores.index, methods=["GET"]),
        Rule("/jobs", endpoint=stores.search, methods=["GET"]),
        Rule("/jobs/<id>", endpoint=stores.search, methods=["GET"]),
        Rule("/metrics", endpoint=metrics.scrape, methods=["GET"]),
    ],
    merge_slashes=False,
)
"""The pages about all of several stores. Each store has the `ROUTES` below its own root."""

FORMS_WITHOUT_STORE = {arguments.new: arguments.new_form, schedules.save: schedules.refused_form}
"""For an action, the function that shows its form again after a store error."""

_ACTIONS = {rule.rule for rule in ROUTES.iter_rules() if "POST" in (rule.methods or ())} - {"/jobs/new", "/schedules/edit"}


def is_bare_action(path: str, query: bytes) -> bool:
    """Return whether an address means nothing without a form's fields. A login in front of the dashboard may return to one."""
    return path in _ACTIONS and not query
