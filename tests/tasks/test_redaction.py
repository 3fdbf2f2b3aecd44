"""Secrets are hidden in a job's values and in its log, and nothing else is."""

import json
import math
from dataclasses import dataclass
from typing import NamedTuple, NewType
from uuid import uuid4

import pytest
from msgspec import Struct
from msgspec.structs import replace
from typing_extensions import TypeAliasType

from rota import ConfigError, Limit, Rota, current_job
from rota.admin import failure_groups
from rota.admin.steps.shown import ShownSteps
from rota.codec.previews import TruncatedJson
from rota.mail import Mailer, compose
from rota.model.queries import MAX_ERROR_LENGTH
from rota.rules.logs import CUT
from rota.stores.base.search import PREVIEW_LENGTH
from rota.tasks.redaction import texts, values
from rota.tasks.redaction.certainty import CertainRedactor
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import REDACTED, TOO_DEEP, Redactor, masked_json


class Login(NamedTuple):
    user: str
    password: str


class Card(Struct, array_like=True):
    cvv: int


@dataclass
class Account:
    logins: list[Login | None]


Admin = NewType("Admin", Login)
Payment = TypeAliasType("Payment", Card)


def row_of(app, job, **changes):
    return replace(app.store.get([job.id])[0], **changes)


def mask_of(arguments, *, for_store=False):
    text = json.dumps(arguments)
    redactor = CertainRedactor(Redactor()) if for_store else Redactor()
    return texts.Mask(texts.secrets_in(redactor, text, redactor.payload(text)), for_store=for_store)


def shown_log(arguments, lines):
    return list(map(mask_of(arguments), lines))


def test_each_line_of_a_secret_is_hidden_in_a_log():
    key = "-----BEGIN KEY-----\nMIIEvQ\n\n \nIBADAN"
    lines = f"using {key} , done".splitlines()
    assert shown_log({"private_key": key}, lines) == ["using [redacted]", "[redacted]", "", " ", "[redacted] , done"]


@pytest.mark.parametrize(
    ("secret", "line", "shown"),
    [
        ("abc", "abc abcd", "[redacted] abcd"),
        ("hunter2", "xhunter2 hunter22 a_hunter2 %3Dhunter2", "xhunter2 hunter22 a_[redacted] %3D[redacted]"),
        ("hunter22", "xhunter22x", "x[redacted]x"),
        (1, "try 1: HTTP/1.1", "try 1: HTTP/1.1"),
        ("redacted", "[redacted]", "[redacted]"),
        ("it's", repr("\"it's"), "'\"[redacted]'"),
        ("sésame", json.dumps("sésame"), '"[redacted]"'),
        ("YWJjZA==", "abcd", "[redacted]"),
        ("YWJj", "abc", "abc"),
        ("a+b/c d=", "?k=a%2Bb%2Fc+d%3D", "?k=[redacted]"),
        ("hunter2", f"a hunt{CUT} (1,000 characters cut)\nnext", f"a [redacted]{CUT} (1,000 characters cut)\nnext"),
        ({"pins": [737, None, True]}, "737 None True", "[redacted] None True"),
        ("hunter2", f"a hunt{CUT}", f"a [redacted]{CUT}"),
        ("hunter2", f"a hunt ends{CUT}", f"a hunt ends{CUT}"),
        ("hunter2", "hunter2 on a hunt", "[redacted] on a hunt"),
    ],
)
def test_a_log_hides_each_spelling_of_a_secret(secret, line, shown):
    assert shown_log({"users": [{"name": "adele", "password": secret}]}, ["adele", line]) == ["adele", shown]


LONG = "sk-live-4eC39HqLyjWDarjtT1zdp7dcXo0aB5uN"


@pytest.mark.parametrize(
    ("arguments", "text", "stored"),
    [
        (
            {"api_key": "hunter2", "cvv2": 737, "new_password": "qwerty"},
            "hunter2 737 qwerty",
            "[redacted] [redacted] [redacted]",
        ),
        ({"token": "USDC", "session_id": 404, "token_ttl": 300}, "USDC 404 300", "USDC 404 300"),
        ({"token": "1INCH", "page_token": "100", "next_token": 500}, "1INCH 100 500", "1INCH 100 500"),
        ({"secret_name": "orders-db", "secret_maiden_name": "Lovelace"}, "orders-db Lovelace", "orders-db [redacted]"),
        ({"token": "hunter22"}, "hunter22", "[redacted]"),
        ({"card_number": 4111111111111111}, "4111111111111111", "[redacted]"),
        (
            {"credentials": {"user": "administrator", "password": "hunter22"}},
            "administrator hunter22",
            "administrator [redacted]",
        ),
        ({"credentials": {"key": LONG[:16], "expires": 10**16}}, f"{LONG[:16]} {10**16}", f"[redacted] {10**16}"),
        ({"authorization": f"International {LONG}"}, f"International:{LONG}!", "International:[redacted]!"),
        ({"private_key": f"overview\n{LONG}"}, f"overview of {LONG}", "overview of [redacted]"),
        ({"token": LONG}, f"{LONG[:16]}; {LONG[-16:]}; {LONG[:15]}", f"[redacted]; [redacted]; {LONG[:15]}"),
        ({"token": LONG}, f"'{LONG[:12]}...{LONG[-9:]}' sk-l{CUT}", f"'[redacted]...[redacted]' sk-l{CUT}"),
        ({"dsn": f"postgresql://postgres:{LONG}@db"}, f"postgres refused {LONG}", "postgres refused [redacted]"),
        ({"url": "/?token=ethereum-mainnet-usdc"}, "no ethereum-mainnet-usdc", "no ethereum-mainnet-usdc"),
        ({"dsn": "postgresql://postgres:postgres@db"}, "postgres refused", "postgres refused"),
        ({"secret_envelope": f'{{"task": "{LONG}"}}'}, f'"{LONG}"}}', f'"{LONG}"}}'),
    ],
)
def test_a_stored_text_loses_only_what_is_certainly_secret(arguments, text, stored):
    assert mask_of(arguments, for_store=True)(text) == stored


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("amqp://u:p@ss@h1;amqp://u:1x@h2", "amqp://u:[redacted]@h1;amqp://u:[redacted]@h2"),
        ("postgresql://db/shop?password=a&user=b", "postgresql://db/shop?password=[redacted]&user=b"),
        ("(https://shop:8443),ann@example.org", None),
        ("https://shop:8443/ann@example.org http://[::1]:80,a@b", None),
        ('f"redis://{user}:{password}@{host}" redis://u:***@h', None),
    ],
)
def test_the_password_of_a_url_is_masked_by_its_syntax(text, shown):
    assert texts.Mask()(text) == (shown or text)


@pytest.mark.parametrize(
    ("url", "shown"),
    [
        (f"/me?page=2&access_token={LONG * 20}&q=a", "/me?page=2&access_token=[redacted]&q=a"),
        ("/in?next=/a?apiKey=k#id_token=t", "/in?next=/a?apiKey=[redacted]#id_token=[redacted]"),
        ("<a href=/?a=1&amp;user%5Biban%5D=DE89>", "<a href=/?a=1&amp;user%5Biban%5D=[redacted]>"),
        ("/?max_tokens=100&tokenizer=bpe&token_type=bearer&token=&q=token&key=7", None),
        ('get(f"/me?token={token}") with token=x', None),
    ],
)
def test_a_secret_in_the_query_of_a_url_is_hidden_where_its_job_is_shown(memory, url, shown):
    row = row_of(memory, memory.named("fetch").enqueue(url=url), reason=f"GET {url} failed", key=url)
    job = JobSecrets(Redactor(words=["iban"]), row).job()
    assert (json.loads(job.args), job.reason) == ({"url": shown or url}, f"GET {shown or url} failed")
    assert job.key == (REDACTED if shown else url)


def test_a_link_in_a_progress_note_is_delivered_but_not_shown(memory):
    link = f"/export.csv?token={LONG}"
    row = row_of(memory, memory.named("fetch").enqueue(url=link, api_key="hunter2"), progress=f'{{"note":"{link} hunter2"}}')
    secrets = JobSecrets(Redactor(), row)
    assert json.loads(secrets.job(delivers_result=True).progress) == {"note": f"{link} [redacted]"}
    assert secrets.delivered_item({"token": link}) == {"token": link}
    assert LONG not in secrets.job().progress


def test_a_uuid_that_kombu_has_tagged_is_hidden_with_its_dashes():
    token = uuid4()
    assert shown_log({"token": {"__type__": "uuid", "__value__": {"hex": token.hex}}}, [str(token)]) == [REDACTED]


def test_steps_that_differ_only_in_the_secret_of_a_url_stay_distinct(memory):
    names = ["/?page_token=a", "/?page_token=b"]
    job = memory.task(name="crawl", keep_succeeded="1h")(lambda: [current_job().step(name, int) for name in names]).enqueue()
    memory.drain()
    steps = ShownSteps(memory.store, job.id, secrets_of(memory, job))
    assert [steps.true_name(steps.name(name)) for name in names] == names


def test_many_secrets_with_one_beginning_are_all_found():
    tokens = [f"{LONG}{number}." for number in range(300)] + [f"{number:09}" for number in range(300)]
    text = " ".join(tokens[::50])
    assert shown_log({"users": [{"token": each} for each in tokens]}, [text]) == [" ".join([REDACTED] * 12)]


def test_a_secret_word_counts_only_at_the_end_of_a_word():
    secret = ["PGPASSWORD", "apiKey", "secretkey", "tokenType", "TOKENType", "TOKEN_a", "pwd2", "access_tokens", "密码a"]
    plain = ["tokens", "tokenizer", "TOKENIZER", "TOKENizer", "secretary", "user"]
    assert list(filter(Redactor(words=["密码"]).is_secret, secret + plain)) == secret
    assert [Redactor().is_secret(key, 9) for key in ("max_tokens", "token", "secret_tokens")] == [False, True, True]


def test_an_app_can_add_secret_words():
    assert [Redactor(words=words).has_own_words for words in ([], ["iban"])] == [False, True]
    with pytest.raises(ConfigError, match="needs a letter"):
        Redactor(words=["_"])


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ('["Cookie", "a"]', ["Cookie", REDACTED]),
        ('[["a cookie", "a"], ["cookie", "a", "b"], [1, 2]]', [["a cookie", "a"], ["cookie", "a", "b"], [1, 2]]),
        ('{"name": "Cookie", "value": "a"}', {"name": "Cookie", "value": REDACTED}),
        ('{"key": "Accept", "value": "a"}', {"key": "Accept", "value": "a"}),
        ('{"password": "a', "[unreadable]"),
        (TruncatedJson('{"value":"a","na'), {"value": "[not shown]", "…": "[not shown]"}),
        (TruncatedJson('[{"user":"a","na'), [{"user": "a"}, "[not shown]"]),
        (TruncatedJson('"ab'), "ab…"),
    ],
)
def test_headers_and_incomplete_values_show_no_secret(text, shown):
    assert Redactor().payload(text) == shown


@pytest.mark.parametrize(("opening", "closing"), [("[", "]"), ('{"a":', "}")])
def test_a_value_that_is_nested_too_deeply_is_hidden(opening, closing):
    text = opening * 60 + '{"password":"hunter2"}' + closing * 60
    assert masked_json(text, Redactor().payload(text)) == f'{opening * 51}"{TOO_DEEP}"{closing * 51}'
    assert shown_log(json.loads(text), ["ok"]) == ["ok"]


def test_json_is_rewritten_only_if_it_is_cut_or_has_a_secret():
    assert masked_json("[1.10]", [1.1]) == "[1.10]"
    assert masked_json(TruncatedJson("[1,2"), [1]) == "[1]"


def test_annotations_name_the_secret_fields_of_arrays(memory):
    @memory.task
    def pay(account: Account, card: Payment, admin: Admin) -> Login: ...

    login = Login("ada", "hunter2")
    job = pay.enqueue(account=Account([login]), card=Card(737), admin=login)
    row = row_of(memory, job, result=json.dumps(login), context='{"token":"a"}', fair="acme")
    shown = JobSecrets(Redactor(memory.tasks), row).job()
    hidden = ["ada", REDACTED]
    assert json.loads(shown.args) == {"account": {"logins": [hidden]}, "card": [REDACTED], "admin": hidden}
    assert (json.loads(shown.result), json.loads(shown.context), shown.fair) == (hidden, {"token": REDACTED}, "acme")


@pytest.mark.parametrize(
    ("args", "shown"),
    [
        ('{"*":["ada","a",1]}', {"*": ["ada", REDACTED, 1]}),
        ('{"user":"ada","*":["a"]}', {"user": "ada", "*": [REDACTED]}),
        (TruncatedJson('{"*":["a"],"us'), {"*": [REDACTED], "…": "[not shown]"}),
        (TruncatedJson('{"password":"a","*":["ada"],"x'), {"password": REDACTED, "*": ["ada"], "…": "[not shown]"}),
        ('[{"token":"a"}]', [{"token": REDACTED}]),
        (b"{}", "[unreadable]"),
    ],
)
def test_unnamed_arguments_are_hidden_by_the_names_of_their_parameters(memory, args, shown):
    login = memory.task(name="login")(lambda user, password, *rest, token=None: None)
    redactor = Redactor(memory.tasks)
    assert redactor.arguments(row_of(memory, login.enqueue("ada", "a"), args=args)) == shown
    assert redactor.parameter_names() == {"user", "password", "rest"}


def test_the_names_of_a_celery_tasks_parameters_reveal_no_value_that_its_neighbour_names_as_secret(memory):
    job = memory.named("put").enqueue(id="1", secret_envelope='{"names":"secret_name value"}', args=["DB_PASSWORD", "hunter2"])
    assert Redactor().arguments(job.row)["args"] == ["[redacted]", "[redacted]"]


def test_a_search_sees_no_secret_and_no_field_of_tracing(memory):
    login = memory.task(name="login")(lambda user: None)
    job = login.using(metadata={"shop": "acme", "token": "a", "traceparent": "b"}).enqueue("ada")
    row = row_of(memory, job, args='{"*":["ada"],"secret_envelope":"c"}')
    row = replace(row, context=json.dumps(json.loads(row.context) | {"locale": "de"}, separators=(",", ":")))
    redactor = Redactor(memory.tasks)
    assert redactor.tags(row) == {"shop": "acme"}
    assert redactor.searchable(row) == [{}, {"user": "ada"}, ["ada"], {"locale": "de"}, {"shop": "acme", "token": REDACTED}]
    assert redactor.positional_names("login", {"user": "ada"}) == []
    assert Redactor().searchable(replace(row, context=None)) == [{}, ["ada"]]
    assert redactor.searchable(replace(row, args="[1]", context="[2]")) == [[1]]


@pytest.mark.parametrize(("key", "shown"), [(lambda token: token, REDACTED), (lambda user: user, "adele")])
def test_keys_that_are_made_from_a_secret_are_hidden(memory, key, shown):
    memory.task(name="other", concurrency=Limit(1, key=lambda token: token))(lambda token: None)

    @memory.task(fair=key, rate=Limit("1/h", key=key, name="api"))
    def call(user, token): ...

    _, held = (call.enqueue("adele", "hunter2") for _ in range(2))
    memory.drain()
    redactor = Redactor(memory.tasks)
    assert JobSecrets(redactor, row_of(memory, held)).job().fair == shown
    assert shown in str(memory._core.client.explain(held.id, redactor))
    assert Redactor().hides_keys("call by token")


def test_a_job_without_secrets_is_shown_as_it_is(memory):
    memory.task(name="other", fair=lambda token: token)(lambda token: None)
    row = row_of(memory, memory.named("plain").enqueue(1), context=None)
    redactor = Redactor(memory.tasks)
    assert (JobSecrets(redactor, row).job(), redactor.result(row), redactor.tags(row)) == (row, None, {})


def secrets_of(app, job, **changes):
    return JobSecrets(Redactor(app.tasks), row_of(app, job, **changes))


@pytest.mark.parametrize("token", ["", " ", "e", "7", None])
def test_a_short_or_empty_secret_leaves_the_rest_visible(memory, token):
    job = memory.named("call").using(key="order-7", sequence="orders").enqueue(user="e", token=token)
    shown = secrets_of(memory, job, reason="the server refused it", result='"e"').job()
    assert (shown.reason, shown.key, shown.sequence, shown.result) == ("the server refused it", "order-7", "orders", '"e"')
    assert json.loads(shown.args)["user"] == "e"


def test_a_long_secret_is_hidden_in_the_other_arguments(memory):
    job = memory.named("call").enqueue(url="/?key=hunter222", token="hunter222")
    assert json.loads(secrets_of(memory, job).job().args) == {"url": "/?key=[redacted]", "token": REDACTED}


@pytest.mark.parametrize("arguments", [{}, {"token": "Bearer HUNTER222"}], ids=["default", "part"])
def test_a_key_is_hidden_if_it_is_a_default_secret_or_a_part_of_a_secret(memory, arguments):
    default = "" if arguments else "hunter222"

    @memory.task(key=lambda token: token.removeprefix("Bearer ").lower())
    def call(token=default): ...

    assert secrets_of(memory, call.enqueue(**arguments)).job().key == REDACTED


def test_a_list_of_keys_is_hidden_by_the_fields_of_a_type_and_a_jobs_key_by_its_values(memory):
    @memory.task(rate=Limit("1/h", key=lambda account: account.logins[0].user, name="api"))
    def call(account: Account): ...

    _, held = (call.enqueue(Account([Login("ada", "hunter2")])) for _ in range(2))
    memory.drain()
    assert Redactor(memory.tasks).hides_keys("api")
    assert "ada" in secrets_of(memory, held).job().held_by[1]


def test_a_failure_group_hides_a_secret_that_its_preview_lacks_and_its_message_cuts(memory):
    @memory.task(retry=None)
    def call(document: str, token: str):
        raise ValueError("-" * (MAX_ERROR_LENGTH - 6) + token)

    call.enqueue("x" * PREVIEW_LENGTH, "hunters")  # a short word is stored
    memory.drain()
    [group] = failure_groups(memory.store, redactor=Redactor(memory.tasks)).groups
    assert group.message == group.sample_error == "-" * (MAX_ERROR_LENGTH - 6) + REDACTED


def test_a_mail_shows_its_subject_recipients_and_outcome_but_not_its_content(memory):
    mailer = Mailer(memory, url="console:", sender="shop@example.org", name="send")
    job = mailer.deliver_later(compose(to="ada@example.org", subject="Your reset", text="Your reset\nada@example.org\n/r/7f3a"))
    shown = JobSecrets(Redactor(), row_of(memory, job, reason="refused: ada@example.org")).job()
    message = json.loads(shown.args)["message"]
    assert (message["subject"], message["recipients"], message["content"]) == ("Your reset", ["ada@example.org"], REDACTED)
    assert shown.reason == "refused: ada@example.org"


def test_a_jobs_arguments_are_searched_for_secrets_only_once(memory, monkeypatch):
    redactor = Redactor()
    walks = []
    arguments = redactor.arguments
    monkeypatch.setattr(redactor, "arguments", lambda job: walks.append(job) or arguments(job))
    row = row_of(memory, memory.named("call").using(key="a", fair="b").enqueue(token="hunter222"), reason="hunter222")
    assert JobSecrets(redactor, row, memory.store).job().reason == REDACTED
    assert walks == [row]


def test_the_rows_of_a_list_share_the_inspection_of_their_annotation(monkeypatch: pytest.MonkeyPatch) -> None:
    inspected: list[object] = []
    inner = values._inner
    monkeypatch.setattr(values, "_inner", lambda *args: inspected.append(args) or inner(*args))
    with Rota("memory://") as app:

        @app.task(name="load")
        def load(rows: list[dict[str, list[int]]]) -> None: ...

        row = load.enqueue([{"sizes": [1], "password": [2]}] * 100).row
        assert Redactor(app.tasks).arguments(row)["rows"] == [{"sizes": [1], "password": "[redacted]"}] * 100
    assert len(inspected) == 3


class Unhashable:
    __hash__ = None

    def __call__(self, token: str) -> None:
        raise ValueError(token)


@pytest.mark.parametrize("function", [Unhashable(), math.log])
def test_the_failure_of_any_callable_is_logged(memory, caplog, function):
    memory.task(name="call", max_attempts=1)(function)
    job = memory.send("call", token="hunter222")
    memory.drain()
    assert (job.refresh().status, "failed call" in caplog.text) == ("failed", True)
