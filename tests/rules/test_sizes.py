"""How the rules truncate or summarise data that exceeds their size limits."""

import pytest

from rota import ConfigError
from rota._utils.clock import SECOND
from rota.model import Count, State
from rota.rules.explain.occupancy import _listed
from rota.rules.history.rollup import Batch, Index, roll_up
from rota.rules.history.streaks import FailureRecord, Streak, merge
from rota.rules.limits.sizes import Rate, read_rate
from rota.rules.logs import last_entries
from rota.rules.messages import any_label
from rota.rules.search import parse_query
from rota.rules.search_filter import text_filter


def test_the_history_forgets_the_writer_that_was_active_least_recently(monkeypatch):
    monkeypatch.setattr("rota.rules.history.rollup._MAX_WRITERS", 2)
    index = Index()
    for writer, sequence in (("a", 1), ("b", 1), ("a", 2), ("c", 1)):
        index, _ = roll_up(index, [Batch(writer, sequence, [])])
    assert index.writers == {"a": 2, "c": 1}


def test_a_streak_keeps_the_latest_failed_runs_of_schedules_despite_other_successes(monkeypatch):
    monkeypatch.setattr("rota.rules.history.streaks._MAX_FAILED_RUNS", 2)
    failures = tuple(FailureRecord(str(at), at, "OSError", "nightly") for at in (1, 2, 3))
    merged = merge(
        [
            Streak("pay", "default", since=1, at=3, failures=failures),
            Streak("pay", "default", since=9, at=9, last_success=10**12),
        ]
    )
    assert [each.at for each in merged.failures] == [3, 2]


def test_the_copy_of_a_log_has_its_last_lines_and_cuts_a_line_that_is_too_long_alone():
    entries = [(number, 0, "INFO", "", str(number) * 30) for number in (1, 2, 3)]
    assert last_entries(entries, 100) == entries[1:]
    assert last_entries(entries, 10) == [(3, 0, "INFO", "", "3" * 10 + "…")]


def test_long_waits_that_differ_only_at_their_end_have_different_labels():
    labels = {any_label(["x" * 170, "y" * 20, last]) for last in ("a", "b")}
    assert list(map(len, labels)) == [180, 180]


def test_a_search_may_have_two_thousand_characters():
    assert len(parse_query("x" * 2_000).terms) == 1
    with pytest.raises(ConfigError, match="at most 2,000 characters"):
        parse_query("x" * 2_001)


def test_the_store_filters_by_the_longest_words_of_a_search(monkeypatch):
    monkeypatch.setattr("rota.rules.search_filter.MAX_PATTERNS", 2)
    assert list(map("".join, text_filter(parse_query("12 1234 123")).patterns)) == ["1234", "123"]


def test_the_store_filters_by_the_end_of_a_long_word(monkeypatch):
    monkeypatch.setattr("rota.rules.search_filter._MAX_LETTERS", 3)
    assert list(map("".join, text_filter(parse_query("123456")).patterns)) == ["456"]


def test_the_jobs_of_the_tasks_that_an_explanation_does_not_list_are_summed(monkeypatch):
    monkeypatch.setattr("rota.rules.explain.occupancy._MAX_LISTED", 1)
    counts = [Count("default", task, State.RUNNING, jobs, 0) for task, jobs in (("a", 4), ("b", 3), ("c", 2))]
    assert _listed(counts) == "4 jobs of a (queue 'default') and 5 more"


def test_a_rate_with_many_digits_is_rounded_but_a_tiny_one_is_not_rounded_to_zero():
    assert read_rate("0.3333333333333333/s") == Rate(1, 3 * SECOND)
    assert read_rate("0.000000001/s") == Rate(1, 10**9 * SECOND)
