"""Each store that 0.5.0 wrote opens intact, with its tasks' declared options and its jobs' owners."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_5_0 import Program
from rota import ConfigError, Rota

pytestmark = pytest.mark.slow

RELEASE = "0.5.0"
MINUTE = 60_000_000


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
def test_every_stored_job_resumes_and_finishes(kind, request, tmp_path):
    stored = recorded(f"{kind}-contents", RELEASE)
    ids = stored["ids"]
    with loaded(kind, request, tmp_path, RELEASE) as url, (program := Program(url, tmp_path, version=3)).app as app:
        assert differences(stored["contents"], program.contents()) == []
        assert [(each.queue_slots, each.supervisor) for each in app.workers() if each.name == "clerk"] == [
            ({"attic": 2}, "head")
        ]
        assert app.get(ids["deliver"]) in app.jobs(failing=True)
        with program.reader("ada") as client:
            assert [job["id"] for job in client.get("/v1/jobs").json()["jobs"]] == [ids["Walden"], ids["Ulysses"]]

        program.clock.move(minutes=8)
        with Rota(url, clock=program.clock) as sender:  # it knows the tasks only from the store
            assert sender.send("reserve", title="Emma").refresh().row.due == app.now() + 5 * MINUTE
            debounced = sender.send("catalogue", title="Walden").refresh()
            assert (debounced.id, debounced.row.due) == (ids["catalogue"], app.now() + 7 * MINUTE)
            with pytest.raises(ConfigError, match="key"):
                sender.send("lend", title="Emma")

        app.resume("*")
        for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
            app.get(ids[name]).signal(signal, "yes")
        program.clock.move(minutes=8)
        app.drain(queues=["default", "parts", "later", "stalls", "desk"])

        results = RESULTS | {"auction": ["open", "bid"], "deliver": "returned", "catalogue": "Walden", "lend": "Emma"}
        assert {name: app.get(ids[name]).result() for name in results} == results
        assert sorted(job.result() for job in app.jobs(task="cart")) == [["jam", "jam", "bread"], ["tea", "tea", "milk"]]
        assert program.lend.enqueue("Emma").id == ids["lend"]
