"""A stored text has no short secret to take to another job, and keeps the words that only describe a secret."""

import pytest

from rota import Abandon, JobFailed, Rota, current_job
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import Redactor


@pytest.fixture
def app(store_url):
    with Rota(store_url, job_logs="all", defaults={"max_attempts": 1}) as app:
        yield app


@pytest.mark.all_stores
def test_a_short_secret_reaches_neither_a_gathering_job_nor_a_follower(app):
    @app.task
    def pay(cvv: str) -> None:
        raise ValueError(f"code {cvv} of order 1{cvv}")

    gathering = app.task(lambda: current_job().gather("pay", pay, [("518",)]), name="check_out").enqueue()
    payment = pay.enqueue("518")
    follower = app.task(lambda: None, name="ship").using(after=payment).enqueue()
    app.drain()
    app.delete(payment.id)
    assert [job.refresh().reason.rpartition(": ")[2] for job in (gathering, follower)] == ["code [redacted] of order 1518"] * 2


def test_a_word_that_describes_a_secret_is_hidden_only_where_its_job_is_shown(app):
    @app.task(name="capture")
    def capture(authorization_status: str, token_type: str = "refresh_token") -> None:
        raise Abandon(f"{token_type} {authorization_status}")

    @app.task(keep_result=True)
    def check_out() -> str:
        with pytest.raises(JobFailed) as raised:
            current_job().gather("capture", capture, [("declined",)])
        return str(raised.value)

    order, by_position = check_out.enqueue(), app.named("capture").enqueue("declined")
    app.drain()
    assert order.result().endswith(": refresh_token declined")
    assert by_position.refresh().reason == "refresh_token declined"
    assert JobSecrets(Redactor(app.tasks), by_position.row).job().reason == "[redacted] [redacted]"
