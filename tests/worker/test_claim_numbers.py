"""A worker recognizes a claim number that it has had, in bounded memory."""

from rota.model import Claimed
from rota.worker.claim_numbers import ClaimNumbers


def claim(id, number):
    return Claimed(id, "task", "default", args="{}", claim=number, excused=0, max_attempts=5)


def test_a_long_job_is_remembered_while_thousands_pass_it():
    numbers = ClaimNumbers(lambda: ["long"])
    assert numbers.repeated([claim("long", 2), claim("ended", 1)]) == []
    for each in range(10_000):
        assert numbers.repeated([claim(str(each), 1)]) == []
    again = [claim("long", 1), claim("long", 2), claim("9000", 1)]
    assert numbers.repeated([*again, claim("long", 3), claim("ended", 1)]) == again


def test_a_job_that_is_claimed_again_counts_among_the_latest(monkeypatch):
    monkeypatch.setattr("rota.worker.claim_numbers._REMEMBERED", 3)
    numbers = ClaimNumbers(list)
    for number in range(1, 20):
        assert numbers.repeated([claim("snoozing", number), claim(str(number), 1)]) == []
        assert numbers.repeated([claim("snoozing", number)]) == [claim("snoozing", number)]
