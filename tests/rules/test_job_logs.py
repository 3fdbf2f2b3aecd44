"""Reading the logs of several runs from a position."""

import pytest

from rota.model.logs import LogRow
from rota.rules.logs import encode_entries, lines_of

RUNS = {9: (1, 2, 3), 10: (1, 2, 6), 11: (1,)}


@pytest.mark.parametrize(
    ("after", "expected"),
    [
        ((9, 2), ["9.3", "10.1", "10.2", "3 lines omitted", "10.6", "11.1"]),
        ((10, 4), ["1 line omitted", "10.6", "11.1"]),
        ((11, 1), []),
    ],
)
def test_reading_logs_continues_within_the_current_run_and_from_the_start_of_later_runs(after, expected):
    rows = [LogRow("job", run, 1, encode_entries([(n, 0, "INFO", "", f"{run}.{n}") for n in RUNS[run]])) for run in RUNS]
    assert [line.text for line in lines_of(rows, after)] == expected
