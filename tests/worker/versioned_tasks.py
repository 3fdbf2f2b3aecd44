"""Isolated tasks with a version, whose processes import this module."""

from rota import Rota, current_job

app = Rota("memory://")


@app.task(isolated=True, keep_result=True, at_most_once=True, version=2)
def report() -> int:
    return current_job().version
