"""Each store that 0.4.0 wrote opens intact, with its messages to keys, arrivals and requests."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0 import STRICT
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_4_0 import Program
from rota.stores.shared.streaks import read_streaks

pytestmark = pytest.mark.slow

RELEASE = "0.4.0"


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
def test_every_stored_job_resumes_and_finishes(kind, request, tmp_path):
    stored = recorded(f"{kind}-contents", RELEASE)
    with loaded(kind, request, tmp_path, RELEASE) as url, (program := Program(url, tmp_path, version=3)).app as app:
        assert differences(stored["contents"], program.contents()) == []
        jobs = {name: app.get(id) for name, id in stored["ids"].items() if name != "forever"}
        assert [(each.name, each.quiet, each.request) for each in app.workers()] == [("porter", True, "stop")]
        assert [each.id for each in read_streaks(app.store)["ticket"].failures] == [jobs["sold out"].id]
        assert app.jobs(search="customer:acme") == [jobs["deliver"]]
        assert (app.drain(queues=["stalls"]), app.resume("*")) == ([], True)

        for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
            jobs[name].signal(signal, "yes")
        program.clock.move(minutes=16)
        app.drain(queues=["default", "parts", "later", "digests", "strict", "stage", "stalls"])

        results = RESULTS | {"tour": 2, "season": 3, "auction": ["open", "bid"], "deliver": "returned"}
        assert {jobs[name].refresh().status for name in (*results, *STRICT)} == {"succeeded"}
        assert {name: jobs[name].result() for name in results} == results
        assert sorted(program.effects) == ["back", "label", "play 3", "ring", "ship", "square 3", "square 4", "square 6"]
        assert sorted(job.result() for job in app.jobs(task="cart")) == [["jam", "jam", "bread"], ["tea", "tea", "milk"]]
        assert [program.buy(item) for item in ("tea", "bread")] == [None, None]
