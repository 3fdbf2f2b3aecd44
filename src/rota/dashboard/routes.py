"""The dashboard's URLs. Only POST requests change anything."""

from werkzeug.routing import Map, Rule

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
        Rule("/queues/pause", endpoint=queues.pause, methods=["POST"]),
        Rule("/queues/resume", endpoint=queues.resume, methods=["POST"]),
        Rule("/tasks", endpoint=tasks.index, methods=["GET"]),
        Rule("/tasks/pause", endpoint=tasks.pause, methods=["POST"]),
        Rule("/tasks/resume", endpoint=tasks.resume, methods=["POST"]),
        Rule("/jobs", endpoint=jobs.index, methods=["GET"]),
        Rule("/jobs/change", endpoint=bulk.confirm, methods=["GET"]),
        Rule("/jobs/change", endpoint=bulk.change, methods=["POST"]),
        Rule("/jobs/post", endpoint=messages.form, methods=["GET"]),
        Rule("/jobs/post", endpoint=messages.post, methods=["POST"]),
        Rule("/jobs/signal", endpoint=signal_form.form, methods=["GET"]),
        Rule("/jobs/signal", endpoint=signal_form.send, methods=["POST"]),
        Rule("/jobs/from-step", endpoint=from_step.retry, methods=["GET", "POST"]),
        Rule("/jobs/new", endpoint=arguments.new, methods=["GET", "POST"]),
        Rule("/jobs/arguments", endpoint=arguments.edit, methods=["GET", "POST"]),
        Rule("/jobs/stack", endpoint=job.stack, methods=["POST"]),
        Rule("/jobs/<id>", endpoint=job.show, methods=["GET"]),
        Rule("/workflows", endpoint=workflows.index, methods=["GET"]),
        Rule("/failures", endpoint=failures.index, methods=["GET"]),
        Rule("/workers", endpoint=workers.index, methods=["GET"]),
        Rule("/workers/quiet", endpoint=workers.quiet, methods=["POST"]),
        Rule("/workers/resume", endpoint=workers.resume, methods=["POST"]),
        Rule("/workers/stop", endpoint=workers.stop, methods=["POST"]),
        Rule("/limits", endpoint=limits.index, methods=["GET"]),
        Rule("/limits/pause", endpoint=limits.pause, methods=["POST"]),
        Rule("/limits/resume", endpoint=limits.resume, methods=["POST"]),
        Rule("/limits/override", endpoint=limits.override, methods=["POST"]),
        Rule("/schedules", endpoint=schedules.index, methods=["GET"]),
        Rule("/schedules/show", endpoint=schedules.show, methods=["GET"]),
        Rule("/schedules/edit", endpoint=schedules.form, methods=["GET"]),
        Rule("/schedules/edit", endpoint=schedules.save, methods=["POST"]),
        Rule("/schedules/pause", endpoint=schedules.pause, methods=["POST"]),
        Rule("/schedules/resume", endpoint=schedules.resume, methods=["POST"]),
        Rule("/schedules/delete", endpoint=schedules.delete, methods=["POST"]),
        Rule("/schedules/run", endpoint=schedules.run, methods=["POST"]),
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
