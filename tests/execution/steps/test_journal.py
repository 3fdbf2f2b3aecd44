"""The journal writes each entry once and in order, and a stream's writer each item."""

import threading

import pytest

from rota.execution.steps.journal import Journal
from rota.execution.steps.streams import Streams, StreamWriter
from rota.rules.replay import Mark
from rota.rules.steps import ERROR, SIGNAL, stored_name
from support.workers import eventually


def stored(run):
    return [link.name for link in run.run.client.workflow_store().steps(run.run.job.id)]


def test_marks_get_free_numbers_and_are_written_in_order(parts):
    run = parts()
    names = [run.journal.mark("", Mark(seconds=seconds)) for seconds in (1, 2)]
    run.journal.add("a", "1")
    assert (run.journal.value("a"), stored(run)) == (("a", "1"), [])
    run.journal.flush()
    assert (stored(run), run.journal.unwritten()) == ([*names, "a"], [])


def test_a_flush_that_waited_for_another_writes_nothing_more(parts):
    run = parts()

    class Contended:
        """A lock that another thread gets first."""

        def __enter__(self):
            run.journal._writing = threading.Lock()
            run.journal.flush()
            run.journal.add("later", "2")

        def __exit__(self, *_):
            pass

    run.journal._writing = Contended()
    run.journal.add("a", "1")
    run.journal.flush()
    assert (stored(run), run.journal.unwritten()) == (["a"], [("later", "2")])


@pytest.mark.parametrize(
    ("name", "known", "counts"),
    [("mine", False, True), ("mine", True, False), ("other", False, False), (stored_name("mine", ERROR), False, False)],
    ids=["committed", "known", "not postponed", "an error"],
)
def test_only_the_new_value_of_a_postponed_step_counts_as_progress(parts, name, known, counts):
    writer, run = parts(), parts()
    writer.journal.add(name, "1")
    writer.journal.flush()
    run.journal.postponed.add("mine")
    if known:
        run.journal.saved[name] = "1"
    run.journal.find_committed()
    assert (run.journal.has_progressed, name in run.journal.saved) == (counts, counts or known)


@pytest.mark.parametrize("concurrent", ["never", "from the start", "later"])
@pytest.mark.parametrize("went_on", [False, True])
def test_whether_the_task_went_on_after_a_signal(parts, concurrent, went_on):
    first, name = parts(), stored_name("go", SIGNAL)
    if concurrent == "from the start":
        first.journal.mark("", Mark(seconds=0))
    first.journal.add(name, "{}")
    if concurrent == "later":
        first.journal.mark("", Mark(seconds=0))
    if concurrent == "from the start":
        first.journal.add("sibling", "1")
        if went_on:
            first.journal.mark("go", Mark(waits=True))
    elif went_on:
        first.journal.add("next", "1")
    assert parts(first).journal.went_on_after(name) == went_on


def test_the_streams_are_flushed_before_each_entry(parts):
    run, writes = parts(), []
    journal = Journal(run.run, lambda: writes.append(stored(run)))
    for name in "ab":
        journal.add(name, "1")
    journal.flush()
    assert writes == [[], ["a"]]


def test_streams_are_closed_until_the_first_item(parts):
    streams = Streams(parts().run)
    assert (streams.is_open, streams.unwritten()) == (False, [])


def test_an_idle_writer_keeps_its_thread_and_is_woken_by_the_next_item(parts, monkeypatch):
    monkeypatch.setattr("rota.execution.steps.streams._IDLE_TIMEOUT", 3600)
    batches = []

    def write(batch):
        batches.append((threading.current_thread(), [link.n for link in batch]))
        return True

    writer = StreamWriter(parts().run.job, [], 10_000, write)
    try:
        writer.add("log", "1", None, 0)
        eventually(lambda: writer._changed._waiters or not batches[0][0].is_alive())
        writer.add("log", "2", None, 0)
        eventually(lambda: len(batches) == 2)
    finally:
        writer.close()
    assert batches == [(batches[0][0], [1]), (batches[0][0], [2])]


def test_a_refused_writer_ends_its_thread_although_items_are_left(parts):
    threads = []

    def write(_batch):
        threads.append(threading.current_thread())
        writer.add("log", "2", None, 0)
        return False

    writer = StreamWriter(parts().run.job, [], 10_000, write)
    try:
        writer.add("log", "1", None, 0)
        eventually(lambda: not threads[0].is_alive())
        assert (writer.flush(), len(threads)) == (False, 1)
    finally:
        writer.close()


def test_a_sequential_run_has_gone_on_after_a_signal_once_it_saves_a_step(parts):
    journal, name = parts().journal, stored_name("go", SIGNAL)
    journal.add(name, "{}")
    assert not journal.went_on_after(name)
    journal.add("next", "1")
    assert journal.went_on_after(name)
