"""Periodic jobs."""

from __future__ import annotations

from werkzeug.wrappers import Response

from rota.dashboard.page import Page


def index(page: Page) -> Response:
    declared = () if page.app.schedule_registry is None else page.app.schedule_registry.entries
    return page.render("schedules.html", schedules=page.app.schedules(), declared=declared)


def run(page: Page) -> Response:
    task, name = page.request.form["task"], page.request.form["name"]
    job = page.app.run_schedule(task, name)
    if job.existed:
        return page.redirect(f"jobs/{job.id}", "Nothing was enqueued: this job has the schedule's unique key.", succeeded=False)
    page.audit("run", f"ran schedule {name!r} of task {task!r} as job {job.id}")
    return page.redirect(f"jobs/{job.id}", f"Enqueued {task}.")
