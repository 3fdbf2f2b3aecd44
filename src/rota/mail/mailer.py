"""`Mailer`: sends messages immediately or from a job, and retries the recipients that were not accepted."""

from __future__ import annotations

import logging
import os
import random
from collections.abc import Mapping
from datetime import datetime, timedelta
from email.message import EmailMessage
from hashlib import sha256
from typing import Any, Literal, Protocol, TypedDict, Unpack, assert_never

from msgspec.structs import replace

from rota._utils.clock import MAX_TIMEOUT, SECOND, machine_now, to_datetime, to_duration
from rota._utils.ids import new_id
from rota._utils.write_guard import check_may_write
from rota.app import Rota
from rota.app.app import declare_own_task
from rota.codec.values import brief
from rota.errors import ConfigError, DriverMissing, PayloadTooLarge
from rota.mail.delivery import Delivery
from rota.mail.errors import DeliveryFailed, DeliveryPutOff, MessageRefused
from rota.mail.message.headers import from_header
from rota.mail.message.letter import RenderedMessage, render_message
from rota.mail.transports.console import ConsoleTransport
from rota.mail.transports.file import FileTransport
from rota.mail.transports.pool import SMTPPool
from rota.mail.transports.url import Console, Destination, Folder, Server, parse_transport_url
from rota.model.control import Abandon, Snooze
from rota.rules.limits import ConcurrencyOption, RateOption
from rota.rules.options import UserConnection
from rota.rules.retry import DEFAULT
from rota.tasks.current_job import current_job
from rota.tasks.job import Job
from rota.tasks.task import Task

log = logging.getLogger("rota")

MAX_SIZE = 10 * 1024 * 1024
"""Default maximum message size in bytes."""
ATTEMPTS = 10
"""Default number of attempts. With the default backoff they span about four hours."""
_DEFERRED_DELAY = 60.0
"""Seconds before deferred recipients are retried after a partial delivery. Such servers expect a pause."""
_MAX_BUSY_BACKOFF = 300.0
"""Maximum backoff in seconds for a busy server."""
_MAX_BUSY_SNOOZES = 1_000
"""How often a job snoozes for a busy server without using an attempt: about three days in total."""


class Transport(Protocol):
    """Delivers rendered messages."""

    def send(self, rendered: RenderedMessage) -> Delivery: ...
    def close(self) -> None: ...


class LaterOptions(TypedDict, total=False):
    """The options of `deliver_later`, which are those of `Task.using`."""

    queue: str | None
    priority: int | None
    delay: float | timedelta | str | None
    run_at: datetime | str | None
    key: str | None
    key_until: Literal["finished", "started", "forever"] | float | timedelta | str | None
    max_attempts: int | None
    connection: UserConnection | None
    metadata: Mapping[str, str] | None


class Mailer:
    """Sends email for an app, and registers the task that sends it in the background.

    `url` selects the transport. Default: the `ROTA_MAIL_URL` environment variable.

    - `smtp://user:password@host:587`: an SMTP server, with STARTTLS and certificate verification. `?tls=tls` or `smtps://` uses
      implicit TLS. `?tls=none` disables TLS, and is the default only for localhost. `cafile=` replaces the system's trusted
      certificates, and `hello=` sets the EHLO name.
    - `file:///var/mail`, or the relative `file:mail`: writes each message to a file in that directory. For development.
    - `console:`: prints each message to stdout.

    Options:

    - `sender`: the From address of messages that have none, as `shop@example.org` or `The shop <shop@example.org>`.
    - `name`, `queue`, `max_attempts`, `retry`, `rate`, `concurrency`: options of the task. The default of ten attempts spans
      four hours, because mail server outages can be long.
    - `timeout`: seconds allowed for each SMTP step.
    - `total_timeout`: seconds allowed for a whole delivery.
    - `connections`: maximum number of open connections in this process.
    - `idle`: seconds after which an unused connection is closed. With 0, each message uses a new connection.
    - `max_size`: maximum size in bytes of a message as sent.

    A mailer is thread-safe and fork-safe. Raises `ConfigError` for invalid options.

    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> mailer = Mailer(app, url="file:outbox", sender="shop@example.org")
    >>> message = EmailMessage()
    >>> message["To"] = "Ada <ada@example.org>"
    >>> message["Subject"] = "Welcome"
    >>> message.set_content("Good to have you.")
    >>> mailer.deliver(message).accepted
    ('ada@example.org',)
    >>> mailer.deliver_later(message, delay=60).queue
    'mail'
    >>> app.close()
    """

    def __init__(
        self,
        app: Rota,
        url: str | None = None,
        *,
        sender: str | None = None,
        name: str = "deliver",
        queue: str = "mail",
        max_attempts: int = ATTEMPTS,
        retry: object = DEFAULT,
        rate: RateOption | None = None,
        concurrency: ConcurrencyOption | None = None,
        timeout: float | timedelta | str = 30.0,
        total_timeout: float | timedelta | str = 120.0,
        connections: int = 4,
        idle: float | timedelta | str = 10.0,
        max_size: int = MAX_SIZE,
    ) -> None:
        with app._core.packages.deferred():
            is_taken = name in app.tasks
        if is_taken:
            raise ConfigError(f"the app already has a task named {name}: give this mailer another name with Mailer(…, name=…)")
        self._app = app
        self._max_size = _positive("max_size", max_size)
        self._destination = parse_transport_url(_url(url))
        self._transport = _transport(
            self._destination,
            max_connections=_positive("connections", connections),
            idle_timeout=to_duration(idle, "idle") / SECOND,
            step_timeout=_timeout_seconds("timeout", timeout),
            total_timeout=_timeout_seconds("total_timeout", total_timeout),
        )
        self._sender = None if sender is None else _sender(sender)

        def deliver(message: RenderedMessage) -> Delivery:
            return self._perform(message)

        self.task: Task[[RenderedMessage], Delivery, Delivery] = declare_own_task(
            app,
            deliver,
            name=name,
            queue=queue,
            max_attempts=max_attempts,
            retry=retry,
            rate=rate,
            concurrency=concurrency,
            keep_result=True,
        )
        """The task that sends the messages enqueued by `deliver_later`."""

    def deliver(self, message: EmailMessage | RenderedMessage) -> Delivery:
        """Send the message now. Return the outcome for each recipient if at least one was accepted.

        Raises `MessageRefused` for an invalid message, before contacting the server. If no recipient was accepted, raises
        `DeliveryFailed` for a permanent failure and `DeliveryPutOff` for a temporary one.

        Names, subjects and domains may use any script, but a non-ASCII local part needs a server with SMTPUTF8. Bcc recipients
        appear in no header. A message with Resent-To, Resent-Cc or Resent-Bcc goes only to those addresses.
        """
        check_may_write("sends mail")
        return _require_accepted(self._transport.send(self.letter(message)))

    async def adeliver(self, message: EmailMessage | RenderedMessage) -> Delivery:
        """Async variant of `deliver`. It runs in a thread."""
        import asyncio

        return await asyncio.to_thread(self.deliver, message)

    def deliver_later(self, message: EmailMessage | RenderedMessage, **options: Unpack[LaterOptions]) -> Job[Delivery]:
        """Enqueue the message for a worker to send, and return the job. The options are those of `Task.using`.

        Raises `MessageRefused` for an invalid message, and enqueues nothing. Message-ID and Date are set now, so that
        duplicates can be recognised. With `connection=`, the message is sent only if your transaction commits.
        """
        rendered = self.letter(message)
        try:
            return self.task.using(**options).enqueue(rendered)
        except PayloadTooLarge as error:
            raise MessageRefused(str(error)) from error

    async def adeliver_later(self, message: EmailMessage | RenderedMessage, **options: Unpack[LaterOptions]) -> Job[Delivery]:
        """Async variant of `deliver_later`."""
        import asyncio

        rendered = await asyncio.to_thread(self.letter, message)  # rendering large attachments is slow
        try:
            return await self.task.using(**options).aenqueue(rendered)
        except PayloadTooLarge as error:
            raise MessageRefused(str(error)) from error

    def letter(self, message: EmailMessage | RenderedMessage) -> RenderedMessage:
        """Validate the message and render it as it would be sent, without modifying it. Raises `MessageRefused`.

        For DKIM, sign the rendered message's `wire()`, prepend the signature to its `content` with `msgspec.structs.replace`,
        and deliver the result.

        >>> from rota import Rota
        >>> from rota.mail import compose
        >>> app = Rota("memory://")
        >>> mailer = Mailer(app, url="console:", sender="shop@example.org")
        >>> mailer.letter(compose(to="nobody", subject="Welcome", text="Good to have you."))
        Traceback (most recent call last):
        rota.mail.errors.MessageRefused: To: 'nobody' is not a valid address: an email address must have an @-sign
        """
        return message if isinstance(message, RenderedMessage) else self._render(message)

    def _render(self, message: EmailMessage, *, needs_body: bool = True) -> RenderedMessage:
        now = self._app.now()
        return render_message(
            message,
            sender=self._sender,
            now=to_datetime(machine_now() if now is None else now),
            domain_id=new_id(),
            max_size=self._max_size,
            needs_body=needs_body,
        )

    def close(self) -> None:
        """Close idle connections now. The mailer stays usable and opens new ones when needed."""
        self._transport.close()

    def __repr__(self) -> str:
        return f"<Mailer {self.task.name} to {self._destination.name}>"

    def _perform(self, rendered: RenderedMessage) -> Delivery:
        """Send a message from a job, and turn the outcome into success, a retry, a snooze or a permanent failure."""
        try:
            delivery = self._transport.send(rendered)
            if sum(map(bool, (delivery.accepted, delivery.refused, delivery.put_off))) > 1:
                self._requeue_unaccepted(rendered, delivery)
                return delivery
            return _require_accepted(delivery)
        except DeliveryFailed as error:
            raise Abandon(str(error)) from error
        except DeliveryPutOff as error:
            if error.busy and (snoozes := current_job().excused) < _MAX_BUSY_SNOOZES:
                log.info("%s will be delivered later: %s", rendered.message_id, error)
                raise Snooze(_busy_backoff(snoozes)) from error
            raise

    def _requeue_unaccepted(self, rendered: RenderedMessage, delivery: Delivery) -> None:
        """Enqueue separate jobs for the recipients that were not accepted, so that accepted ones get no duplicate.

        Rejected recipients get a job too: it fails with the server's reply and can be retried manually.
        """
        job = current_job()
        log.warning("%s: %s", rendered.message_id, delivery)
        for recipients, delay in ((delivery.put_off, _DEFERRED_DELAY), (delivery.refused, 0.0)):
            if recipients:
                remainder = replace(rendered, recipients=tuple(recipients))
                task = self.task.using(
                    queue=job.queue, priority=job.priority, max_attempts=job.max_attempts, metadata=job.metadata or None
                )
                task.using(delay=delay, key=_remainder_key(job.id, remainder)).enqueue(remainder)


def _require_accepted(delivery: Delivery) -> Delivery:
    """Return the delivery if any recipient was accepted, and raise otherwise."""
    if delivery.accepted:
        return delivery
    if delivery.put_off:
        raise DeliveryPutOff(str(delivery), delivery)
    raise DeliveryFailed(str(delivery), delivery)


def _busy_backoff(snoozes: int) -> float:
    """Return the seconds to wait for a busy server: exponential backoff with jitter."""
    return round(min(_MAX_BUSY_BACKOFF, 2.0 ** min(snoozes, 10)) * random.uniform(0.5, 1.0), 1)  # noqa: S311  # jitter, not a secret


def _remainder_key(job: str, remainder: RenderedMessage) -> str:
    """Return a unique key for a job's remaining recipients, so that a repeated attempt enqueues no duplicate."""
    return f"rest {sha256(repr((job, remainder.recipients)).encode()).hexdigest()[:32]}"


def _transport(
    destination: Destination, *, max_connections: int, idle_timeout: float, step_timeout: float, total_timeout: float
) -> Transport:
    match destination:
        case Folder(path):
            return FileTransport(path)
        case Console():
            return ConsoleTransport()
        case Server():
            return SMTPPool(
                destination,
                max_connections=max_connections,
                idle_timeout=idle_timeout,
                step_timeout=step_timeout,
                total_timeout=total_timeout,
            )
    assert_never(destination)


def _url(value: str | None) -> str:
    url = os.environ.get("ROTA_MAIL_URL") if value is None else value
    if not url:
        raise ConfigError("a mailer needs a URL: pass Mailer(app, url=…) or set ROTA_MAIL_URL; use console: for development")
    return url


def _sender(text: str) -> str:
    """Validate the default sender. Raises `ConfigError`."""
    try:
        from_header(text)
    except DriverMissing:
        raise
    except (MessageRefused, ValueError, TypeError) as error:
        raise ConfigError(f"sender={brief(text)} is not a valid sender: {error}") from error
    return text


def _timeout_seconds(name: str, value: float | timedelta | str) -> float:
    seconds = to_duration(value, name) / SECOND
    if not seconds:
        raise ConfigError(f"{name}={value!r}: the timeout must be greater than zero")
    return min(seconds, MAX_TIMEOUT)


def _positive(name: str, value: Any) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or value < 1:
        raise ConfigError(f"{name}={brief(value)}: it must be an integer of at least 1")
    return value
