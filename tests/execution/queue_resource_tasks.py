"""An isolated task with a resource of one queue."""

import os

from rota import Blueprint

isolated_tasks = Blueprint()
opened_in: list[int] = []


@isolated_tasks.resource(queues=["gpu"])
def process_model():
    opened_in.append(os.getpid())
    yield "model"


@isolated_tasks.task(isolated=True, keep_result=True)
def look() -> tuple[bool, str]:
    return os.getpid() in opened_in, process_model.get()
