"""The poller finds every followed job and every stream, however many reads that takes."""

from __future__ import annotations

import math

import pytest

from rota import Rota, current_job
from rota.http.poller import Query, Update, _Reader, _Request
from rota.model import JobRow


def test_jobs_and_streams_are_found_beyond_the_first_read(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.http.poller._IDS_PER_READ", 2)
    with Rota("memory://") as app:
        task = app.task(name="spell")(lambda: [current_job().emit(name, 1) for name in "abcde"])
        queries = {Query(task.enqueue().id, seen=None, streams=None) for _ in range(3)}
        app.drain()
        news = _Reader(app).read(queries)
    streams = [[name for name, _ in each.items] if isinstance(each, Update) else each for each in news.values()]
    assert streams == [list("abcde")] * 3


@pytest.mark.parametrize("change", ["retry", "delete"])
def test_a_job_that_is_changed_while_its_items_are_read_has_not_ended(change: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with Rota("memory://") as app:
        changed, untouched = app.task(name="count")(lambda: current_job().emit("numbers", 1)).enqueue_many([(), ()])
        app.drain()
        read_items = _Reader._update

        def read_and_change(reader: _Reader, query: Query, row: JobRow) -> Update:
            if row.id == changed.id:
                getattr(changed, change)()
            return read_items(reader, query, row)

        monkeypatch.setattr(_Reader, "_update", read_and_change)
        news = _Reader(app).read({Query(job.id, streams=None) for job in (changed, untouched)})
    more = {query.job: each.more for query, each in news.items() if isinstance(each, Update)}
    assert more == {changed.id: True, untouched.id: False}


def test_a_new_wait_is_polled_often_and_a_stream_ten_times_a_second():
    intervals = [_Request(Query("job"), since).interval(100) for since in (100, 99.9375, 90, -math.inf)]
    assert intervals == [0.005, 0.03125, 0.1, 0.1]
