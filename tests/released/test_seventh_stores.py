"""A store of each kind that the seventh release wrote opens whole, with its messages to keys, arrivals and requests."""

import pytest

from released import SEVENTH, differences, recorded
from released.dumps import loaded
from released.market import Market
from released.studio import STRICT
from released.test_third_stores import RESULTS
from rota.stores.shared.streaks import read_streaks


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
@pytest.mark.slow
def test_every_job_goes_on_where_it_was(kind, request, tmp_path):
    stored = recorded(f"{kind}-contents", SEVENTH)
    with loaded(kind, request, tmp_path, SEVENTH) as url, (market := Market(url, tmp_path, version=3)).app as app:
        assert differences(stored["contents"], market.contents()) == []
        jobs = {name: app.get(id) for name, id in stored["ids"].items() if name != "forever"}
        assert [(each.name, each.quiet, each.request) for each in app.workers()] == [("porter", True, "stop")]
        assert [each.id for each in read_streaks(app.store)["ticket"].failures] == [jobs["sold out"].id]
        assert app.jobs(search="customer:acme") == [jobs["deliver"]]
        assert (app.drain(queues=["stalls"]), app.resume("*")) == ([], True)

        for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
            jobs[name].signal(signal, "yes")
        market.clock.move(minutes=16)
        app.drain(queues=["default", "parts", "later", "digests", "strict", "stage", "stalls"])

        results = RESULTS | {"tour": 2, "season": 3, "auction": ["open", "bid"], "deliver": "returned"}
        assert {jobs[name].refresh().status for name in (*results, *STRICT)} == {"succeeded"}
        assert {name: jobs[name].result() for name in results} == results
        assert sorted(market.effects) == ["back", "label", "play 3", "ring", "ship", "square 3", "square 4", "square 6"]
        assert sorted(job.result() for job in app.jobs(task="cart")) == [["jam", "jam", "bread"], ["tea", "tea", "milk"]]
        assert [market.buy(item) for item in ("tea", "bread")] == [None, None]
