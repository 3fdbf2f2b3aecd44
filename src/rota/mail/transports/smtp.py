"""An SMTP session: sends the commands and turns the replies into a `Delivery` or an error."""

# Async callers run `smtplib` in a thread: an async client would stall whenever its event loop is blocked.

from __future__ import annotations

import smtplib
import socket
import ssl
from base64 import b64encode
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from rota._utils.clock import monotonic
from rota.codec import clean
from rota.mail.delivery import Delivery
from rota.mail.errors import DeliveryFailed, DeliveryPutOff
from rota.mail.message.letter import RenderedMessage
from rota.mail.transports.smtp_client import BUSY, MAX_REPLY_TEXT, Reply, TimedSMTP, tls_context
from rota.mail.transports.url import Server

T = TypeVar("T")
_QUIT_TIMEOUT = 2.0
"""Seconds allowed for QUIT."""
_MAX_COMMAND = 512
"""Bytes in a command line, including CRLF (RFC 5321 4.5.3.1.4)."""
_TOO_MANY_RECIPIENTS = 552
"""Old servers reply to RCPT with this instead of 452, so it is a temporary failure there (RFC 5321 4.5.3.1.10)."""


class Session(TimedSMTP):
    """One connection, after EHLO and authentication. Methods raise only `DeliveryFailed` and `DeliveryPutOff`.

    `step_timeout` is the seconds allowed for one reply, and `total_timeout` for the whole handshake or one delivery.
    """

    def __init__(self, server: Server, step_timeout: float, total_timeout: float) -> None:
        super().__init__(server, step_timeout, total_timeout)
        self.reusable = False
        """Whether the connection can send another message."""
        self.sent = False
        """Whether the whole message was sent, so that a lost reply leaves the outcome unknown."""
        self.idle_since = 0.0
        """When the connection became idle, by `monotonic`."""
        self._host = server.host
        try:
            self._translate_errors(self._handshake)
        except BaseException:
            self.close()
            raise
        self.reusable = True

    def deliver(self, rendered: RenderedMessage, total_timeout: float) -> Delivery:
        """Send the message within `total_timeout` seconds, and return the outcome for each recipient."""
        self._start_deadline(total_timeout)
        self.reusable = False
        self.sent = False

        def transact() -> Delivery:
            content = rendered.wire()
            self._command("MAIL FROM", f"MAIL FROM:<{rendered.sender}>{self._parameters(rendered, len(content))}", 2)
            accepted, delivery = self._send_recipients(rendered)
            if not accepted:
                self.reusable = self._reset()
                return delivery
            ready = self._command("DATA", "DATA")
            if ready.kind in (4, 5) and (delivery.refused or delivery.put_off):
                return self._apply_reply(delivery, accepted, ready)  # keep the other recipients' own replies
            self._expect(ready, 3)
            return self._apply_reply(delivery, accepted, self._send_content(content))

        return self._translate_errors(transact)

    def alive(self) -> bool:
        """Return whether the server still responds."""
        self._start_deadline(self._step_timeout)
        try:
            return self._translate_errors(lambda: self._command("NOOP", "NOOP")).kind == 2
        except (DeliveryFailed, DeliveryPutOff):
            return False

    def disconnect(self) -> None:
        """Send QUIT and close the connection. Never raises, and waits only briefly."""
        self._step_timeout = _QUIT_TIMEOUT
        self._start_deadline(_QUIT_TIMEOUT)
        with suppress(Exception):
            self._exchange("QUIT", "QUIT")
        self.close()

    def _handshake(self) -> None:
        self._expect(Reply(*self.connect(self.server.host, self.server.port)), 2)
        self.local_hostname = self.server.hello or _local_hostname(self.sock)
        self._greet()
        if self.server.tls == "starttls":
            self._start_tls()
            self._greet()
        if self.server.user is not None and self.server.password is not None:
            self._authenticate(self.server.user, self.server.password)

    def _greet(self) -> None:
        self._phase = "EHLO"
        code, text = self.ehlo()
        if code // 100 == 5:  # the server does not support ESMTP
            code, text = self.helo()
        self._expect(Reply(code, text), 2)

    def _start_tls(self) -> None:
        if not self.has_extn("starttls"):
            raise self._deferred("the server does not offer STARTTLS: use tls=tls, or tls=none on a trusted network")
        self._command("STARTTLS", "STARTTLS", 2)
        if self.sock is None or self.file is None or self.file.pending:
            raise self._deferred("the server sent unexpected data before the TLS handshake: possible man-in-the-middle attack")
        self.set_deadline(monotonic() + self._step_timeout)
        self.sock = tls_context(self.server.cafile).wrap_socket(self.sock, server_hostname=self.server.host)
        self.file = None
        self.ehlo_resp = self.helo_resp = None
        self.esmtp_features = {}
        self.does_esmtp = False

    def _authenticate(self, user: str, password: str) -> None:
        offered = self.esmtp_features.get("auth", "").upper().split()
        plain = _base64(f"\0{user}\0{password}")
        self._secrets = (plain, _base64(password), password)
        if "PLAIN" in offered:
            self._start_auth("PLAIN", plain, 2)
        elif "LOGIN" in offered:
            self._start_auth("LOGIN", _base64(user), 3)
            self._command("AUTH", _base64(password), 2)
        else:
            raise self._deferred(
                f"the server supports neither AUTH PLAIN nor LOGIN (AUTH is {' '.join(offered) or 'not offered'})"
            )

    def _start_auth(self, mechanism: str, response: str, expected: int) -> None:
        """Send AUTH and the first response, on separate lines if one would exceed the command limit (RFC 4954 4)."""
        line = f"AUTH {mechanism} {response}"
        if len(line) + len("\r\n") > _MAX_COMMAND:
            self._command("AUTH", f"AUTH {mechanism}", 3)
            line = response
        self._command("AUTH", line, expected)

    def _parameters(self, rendered: RenderedMessage, size: int) -> str:
        """Return the MAIL FROM parameters. Raises `DeliveryFailed` if the server's extensions rule the message out."""
        parameters = ""
        if self.has_extn("size"):
            max_size = self.esmtp_features["size"]
            if max_size.isdecimal() and 0 < int(max_size) < size:
                raise self._failed(f"the server's size limit is {int(max_size):,} bytes, and this message has {size:,}")
            parameters += f" SIZE={size}"
        if rendered.utf8:
            if not self.has_extn("smtputf8"):
                raise self._failed("the server does not support SMTPUTF8, which addresses with a non-ASCII local part require")
            parameters += " BODY=8BITMIME SMTPUTF8"
        self.command_encoding = "utf-8" if rendered.utf8 else "ascii"
        return parameters

    def _send_recipients(self, rendered: RenderedMessage) -> tuple[list[str], Delivery]:
        """Send RCPT TO for each recipient. Return the accepted addresses and a `Delivery` with the others."""
        accepted: list[str] = []
        delivery = Delivery(message_id=rendered.message_id, refused={}, put_off={})
        for address in rendered.recipients:
            reply = self._command("RCPT TO", f"RCPT TO:<{address}>")
            match 4 if reply.code == _TOO_MANY_RECIPIENTS else reply.kind:
                case 2:
                    accepted.append(address)
                case 4:
                    delivery.put_off[address] = str(reply)
                case 5:
                    delivery.refused[address] = str(reply)
                case _:
                    self._expect(reply, 2)
        return accepted, delivery

    def _send_content(self, content: bytes) -> Reply:
        self._phase = "the message"
        stuffed = content.replace(b"\r\n.", b"\r\n..")
        if stuffed.startswith(b"."):
            stuffed = b"." + stuffed
        try:
            self.send(stuffed + b".\r\n")
        except ConnectionError:
            # The server may have sent a rejection before it closed the connection.
            with suppress(Exception):
                early = Reply(*self.getreply())
                if early.kind in (4, 5):
                    return early
            raise
        self.sent = True
        # Timing out here causes a duplicate on retry, so this reply may use all the remaining time.
        self._step_timeout, before = self._time_left(), self._step_timeout
        try:
            return Reply(*self.getreply())
        finally:
            self._step_timeout = before

    def _apply_reply(self, delivery: Delivery, accepted: list[str], reply: Reply) -> Delivery:
        """Apply a reply to the whole message to the recipients accepted so far, and return the final `Delivery`."""
        match reply.kind:
            case 2:
                self.reusable = self.sent
                return Delivery(
                    message_id=delivery.message_id,
                    accepted=tuple(accepted),
                    refused=delivery.refused,
                    put_off=delivery.put_off,
                )
            case 4 if reply.code != BUSY:
                delivery.put_off.update(dict.fromkeys(accepted, str(reply)))
            case 5:
                delivery.refused.update(dict.fromkeys(accepted, str(reply)))
            case _:
                self._expect(reply, 2)
        self.reusable = self.sent
        return delivery

    def _command(self, phase: str, line: str, expected: int | None = None) -> Reply:
        """Send a command and return the reply. Raises if the reply is not of the expected class, and always on 421."""
        reply = self._exchange(phase, line)
        if expected is not None or reply.code == BUSY:
            self._expect(reply, expected or 2)
        return reply

    def _exchange(self, phase: str, line: str) -> Reply:
        self._phase = phase
        return Reply(*self.docmd(line))

    def _reset(self) -> bool:
        """Send RSET and return whether it succeeded. A failure here does not change the message's outcome."""
        try:
            return self._translate_errors(lambda: self._exchange("RSET", "RSET")).kind == 2
        except DeliveryPutOff:
            return False

    def _expect(self, reply: Reply, expected: int) -> None:
        if reply.kind == expected:
            return
        message = f"{self.server.name} replied {reply} ({self._phase})"
        if reply.kind == 5:
            raise DeliveryFailed(message)
        raise DeliveryPutOff(message, busy=reply.code == BUSY, ambiguous=self.sent and reply.code != BUSY)

    def _translate_errors(self, call: Callable[[], T]) -> T:
        """Run `call`, turning network and protocol errors into `DeliveryPutOff` and rejections into `DeliveryFailed`."""
        try:
            return call()
        except (DeliveryFailed, DeliveryPutOff):
            raise
        except smtplib.SMTPResponseException as error:
            text = error.smtp_error if isinstance(error.smtp_error, bytes) else str(error.smtp_error).encode()
            self._expect(Reply(error.smtp_code, text), 0)
            raise
        except (OSError, smtplib.SMTPException, ValueError) as error:
            self.close()
            raise self._connection_error(error) from error

    def _connection_error(self, error: Exception) -> DeliveryPutOff:
        cause = error.__context__ if isinstance(error, smtplib.SMTPServerDisconnected) and error.__context__ else error
        if isinstance(cause, TimeoutError):
            reason = f"did not reply within {self._step_timeout:g} s" if self._time_left() > 0 else "exceeded the total timeout"
        elif isinstance(cause, ssl.SSLCertVerificationError):
            reason = f"has a certificate that cannot be trusted: {cause.verify_message}"
        else:
            reason = f"connection failed: {clean(str(cause), MAX_REPLY_TEXT) or type(cause).__name__}"
        if self.sent:
            reason += " after the whole message was sent, so it may have been delivered"
        return DeliveryPutOff(f"{self.server.name} {reason} ({self._phase})", ambiguous=self.sent)

    def _failed(self, reason: str) -> DeliveryFailed:
        return DeliveryFailed(f"{self.server.name}: {reason}")

    def _deferred(self, reason: str) -> DeliveryPutOff:
        return DeliveryPutOff(f"{self.server.name}: {reason}")


def _local_hostname(sock: socket.socket | None) -> str:
    """Return the EHLO name: the host name if it is fully qualified, otherwise an address literal."""
    name = socket.gethostname()
    if "." in name and name.isascii():
        return name
    address = "127.0.0.1" if sock is None else str(sock.getsockname()[0]).partition("%")[0]
    return f"[IPv6:{address}]" if ":" in address else f"[{address}]"


def _base64(text: str) -> str:
    return b64encode(text.encode()).decode()
