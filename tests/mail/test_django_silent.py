"""With `fail_silently`, the Django backend logs a failure instead of raising it and leaves the transaction usable."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import django.conf
import pytest
from django.core import mail
from django.core.exceptions import SynchronousOnlyOperation
from django.db import OperationalError, connections, transaction
from django.test.utils import override_settings
from django.utils.log import AdminEmailHandler

from mail.test_django import HAS_MAILERS, settings
from rota import Rota, RotaError
from rota.mail import Mailer
from rota.mail.django import EmailBackend
from stores.transactions.drivers import Undone, django_alias
from support.stores import ready_database

pytestmark = pytest.mark.slow

mailer: Mailer
MAILER = f"{__name__}.mailer"
Situation = Callable[[Callable[[], object]], object]


@pytest.fixture(params=["sqlite", "postgres"])
def shop(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Rota]:
    """An app whose store is Django's default database."""
    global mailer
    with ready_database(request.param, request, tmp_path) as url, Rota(url) as app, django_alias(url, "default"):
        app.migrate()
        mailer = Mailer(app, "console:")
        with settings(MAILER):
            yield app


def send(*, silently: bool = True, subject: str = "Hello", path: str = MAILER, database: str = "default") -> int:
    backend = EmailBackend(fail_silently=silently, mailer=path, database=database)
    return backend.send_messages([mail.EmailMessage(subject, "Hello", "shop@example.org", ["ada@example.org"])])


def execute(statement: str) -> list[tuple[object, ...]]:
    with connections["default"].cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else []


def warnings(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [message for message in caplog.messages if message.startswith("an email was not queued")]


def without_database(call: Callable[[], object]) -> object:
    connection = connections["default"]
    connection.close()
    connection.settings_dict["NAME"] += "/missing"
    return call()


def in_failed_block(call: Callable[[], object]) -> object:
    with transaction.atomic():
        transaction.set_rollback(True)
        return call()


def in_coroutine(call: Callable[[], object]) -> object:
    async def view() -> object:
        return call()

    return asyncio.run(view())


SITUATIONS = {
    without_database: OperationalError,
    in_failed_block: transaction.TransactionManagementError,
    in_coroutine: SynchronousOnlyOperation,
}


@contextmanager
def mailing_admins(logger: logging.Logger) -> Iterator[None]:
    handler = AdminEmailHandler()
    logger.addHandler(handler)
    try:
        with override_settings(ADMINS=[("Admin", "admin@example.org")]):
            # The report lists all settings. As an override, this one would raise when its empty value is restored.
            django.conf.settings.SECRET_KEY = "for tests"
            yield
    finally:
        logger.removeHandler(handler)


@pytest.mark.parametrize("situation", SITUATIONS)
def test_fail_silently_decides_whether_an_error_is_logged_or_raised(
    shop: Rota, situation: Situation, caplog: pytest.LogCaptureFixture
) -> None:
    assert situation(send) == 0
    [warning] = warnings(caplog)
    assert SITUATIONS[situation].__name__ in warning
    with pytest.raises(SITUATIONS[situation]):
        situation(lambda: send(silently=False))
    assert shop.jobs() == []


@pytest.mark.skipif(HAS_MAILERS, reason="configures the handler through EMAIL_BACKEND")
@pytest.mark.parametrize("situation", SITUATIONS)
def test_logging_an_error_neither_raises_nor_recurses(
    shop: Rota, situation: Situation, caplog: pytest.LogCaptureFixture
) -> None:
    with mailing_admins(logging.getLogger()):  # the root logger also mails the backend's own warning
        logging.getLogger("shop").error("this one is queued")
        situation(lambda: logging.getLogger("shop").error("this one is dropped"))
    assert len(shop.jobs()) == 1
    assert len(warnings(caplog)) == 1


def test_a_bad_header_and_a_missing_mailer_are_silent(shop: Rota, caplog: pytest.LogCaptureFixture) -> None:
    assert send(subject="two\nlines") == 0
    assert send(path=f"{__name__}.missing") == 0
    assert send(database="missing") == 0
    assert len(warnings(caplog)) == 3


def test_silent_mail_still_follows_the_transaction(shop: Rota) -> None:
    with pytest.raises(Undone), transaction.atomic():
        assert send() == 1
        raise Undone
    assert shop.jobs() == []
    with transaction.atomic():
        assert send() == 1
    assert len(shop.jobs()) == 1


def test_a_failed_insert_does_not_roll_back_the_callers_work(shop: Rota) -> None:
    assert send() == 1
    execute("create table orders (id integer)")
    execute("alter table rota_jobs rename to moved")
    with transaction.atomic():
        execute("insert into orders values (1)")
        assert send() == 0
    assert execute("select id from orders") == [(1,)]


def test_a_store_that_fails_after_the_commit_is_silent(shop: Rota, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with django_alias(f"sqlite:///{tmp_path / 'other.db'}", "other"):
        with transaction.atomic("other"):
            send(database="other")
            assert shop.jobs() == []
        assert len(shop.jobs()) == 1
        execute("alter table rota_jobs rename to moved")
        with transaction.atomic("other"):
            assert send(database="other") == 1
        assert len(warnings(caplog)) == 1
        with pytest.raises(RotaError), transaction.atomic("other"):
            send(database="other", silently=False)
