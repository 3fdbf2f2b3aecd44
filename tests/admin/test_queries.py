"""The text that a search takes, and the values that it never sees."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

import pytest

from rota import Rota
from rota.errors import ConfigError
from rota.tasks.redaction.values import Redactor
from support.apps import app, memory

pytestmark = [pytest.mark.slow, pytest.mark.all_stores, pytest.mark.usefixtures("tiny_counts")]

__all__ = ["app", "memory"]


class Login(NamedTuple):
    user: str
    password: str


@dataclass
class Server:
    logins: list[Login] | None


def test_a_search_takes_what_lists_logs_and_errors_show(memory: Rota) -> None:
    @memory.task(name="shop.ship", retry=False)
    def ship(order_id: int, to: str, tags: list[str], rush: bool = False, token: str = "") -> None:
        if rush:
            raise TimeoutError("no reply after timeout=5, giving up")

    job = ship.using(key="order:a", sequence="tenant 7").enqueue(4711, "Ada Lovelace", ["gift", "eu"], True, "hunter2")
    for order in (14711, 47110):
        ship.enqueue(order, "Ada", ["gift"])
    memory.drain()
    for text in (
        *("4711", "order_id=4711", "order_id = 4711", '{"order_id":4711,"to":"Ada Lovelace"}', "lovelace", "tags=eu"),
        *('order_id=4711, to="Ada Lovelace", tags=["gift", "eu"], rush=true', "to = 'Ada Lovelace'", "rush=True"),
        *("TimeoutError: no reply after timeout=5, giving up", "status=failed", "order:a", 'sequence="tenant 7"'),
        *(job.id, f"12:00:01 error: failed shop.ship: no reply  [{job.id[-6:]}, 3.0 ms, given up]"),
        f'{{"level":"error","id":"{job.id}","message":"failed"}}',
    ):
        assert [each.id for each in memory.jobs(search=text)] == [job.id], text
    for text in ("471", "order_id=471", "to=ada", "order=4711", "hunter2", "token=hunter2", "redacted", "4711 grace"):
        assert memory.jobs(search=text) == [], text
    with pytest.raises(ConfigError, match="at most 2,000 characters"):
        memory.jobs(search="x" * 2_001)


def test_a_number_is_the_end_of_an_id_only_in_brackets(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    digits, letters, order = (f"0198c0de-0000-7000-8000-0000{end}" for end in ("00123456", "5c9f3a61", "0000000a"))
    monkeypatch.setattr("rota.tasks.task.new_id", iter((digits, letters, order)).__next__)
    ship = memory.task(name="ship")(lambda id=0, orders=(): None)
    ship.enqueue()
    ship.enqueue()
    ship.enqueue(id=123456, orders=[123456])
    for id, texts in {
        order: ("123456", "id=123456", '"orders": [123456]', "orders = [123456]"),
        digits: ("[123456]", "ship [00123456]", "12:00:01 ran ship  [123456, 3.0 ms]", "ship: sum =  [123456]"),
        letters: ("9f3a61", "ship 5c9f3a61", "id=9f3a61", "[5c9f3a61]"),
    }.items():
        for text in texts:
            assert [job.id for job in memory.jobs(search=text)] == [id], text


def test_an_unnamed_argument_is_found_by_its_parameter(memory: Rota) -> None:
    job = memory.send("ship", 4711)
    memory.task(name="ship")(lambda order_id: None)
    assert [each.id for each in memory.jobs(search="order_id=4711")] == [job.id]


def test_jobs_are_listed_oldest_first_in_pages(app: Rota) -> None:
    jobs = [app.send("ship", number % 2) for number in range(6)]
    jobs[2].cancel()
    page = app.jobs(oldest_first=True, limit=4)
    assert [job.id for job in page + app.jobs(oldest_first=True, before=page[-1].id)] == [job.id for job in jobs]
    assert [job.id for job in app.jobs(oldest_first=True, status="queued", search="0 task=ship")] == [jobs[0].id, jobs[4].id]


def test_named_tuples_and_header_pairs_are_redacted_and_token_counts_are_not(memory: Rota) -> None:
    @memory.task(name="call", keep_result=True)
    def call(login: Login, server: Server, headers: list[object], max_tokens: int, api_tokens: list[str]) -> Login:
        return login

    login = Login("ada", "s1")
    headers = [["Authorization", "s2"], ["Accept", "*"], {"name": "X-Api-Key", "value": "s3"}]
    job = call.enqueue(login, Server([login]), headers, 256, ["s4"])
    memory.drain()
    redactor = Redactor(memory.tasks)
    hidden = "[redacted]"
    assert redactor.arguments(job.refresh().row) == {
        "login": ["ada", hidden],
        "server": {"logins": [["ada", hidden]]},
        "headers": [["Authorization", hidden], ["Accept", "*"], {"name": "X-Api-Key", "value": hidden}],
        "max_tokens": 256,
        "api_tokens": hidden,
    }
    assert redactor.result(job.row) == ["ada", hidden]


def test_redaction_goes_by_whole_words() -> None:
    hidden = "token accessToken TokenValue JWTTokenType csrftoken PGPASSWORD password2 secretkey cookies X-API-Key 用户密码值"
    shown = "tokens tokenizer Tokenized TOKENIZER secretary passwordless cookiecutter"
    assert list(filter(Redactor(words=["密码"]).is_secret, f"{hidden} {shown}".split())) == hidden.split()
