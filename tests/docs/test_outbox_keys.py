"""The manual's outbox does not hold a unique key for longer than the task's own store would."""

import re
from pathlib import Path

GUIDE = Path(__file__).parents[2] / "docs/stores/outbox.md"


def test_a_call_is_kept_if_its_key_is_free_before_the_forwarding_has_ended():
    code = re.search(r"```python\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL)[1]
    names = {"__name__": "tasks"}
    exec(re.sub(r'Rota\("[^"]*"', 'Rota("memory://"', code), names)
    with names["app"] as app, names["outbox"] as outbox:
        runs = []
        index = names["through_outbox"](app.task(name="index", key="index")(lambda n: runs.append(n)))

        @outbox.around
        def call_again(job):
            yield
            if not runs:
                app.drain()
                index.enqueue(2)

        index.enqueue(1)
        outbox.drain()
        app.drain()
        assert runs == [1, 2]
        assert [(job.row.key, job.row.context) for job in app.jobs()] == [("index", None)] * 2
