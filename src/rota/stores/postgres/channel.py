"""A worker's channel to Postgres: one connection for its claims, completions and notifications."""

from __future__ import annotations

import logging
import math
import random
import zlib
from collections.abc import Callable, Sequence

from rota._utils.clock import monotonic
from rota._utils.wakeup import Wakeup, ready
from rota.stores.base.dialect import QueryCall, Row
from rota.stores.postgres.pipeline import STANDBY_SUFFIX, encode_calls
from rota.stores.postgres.pool import Pool
from rota.stores.postgres.queries import Query, QueryCatalog
from rota.stores.postgres.ranges import Ranges
from rota.stores.postgres.session import Session

log = logging.getLogger("rota")

_STANDBY_SECONDS = (0.5, 1.5)
"""The range of the delay before a worker on standby claims. The delay is random, so that one of many workers claims soon."""
_TEST_SECONDS = 2.0
"""How long a test notification may take. A transaction pooler drops it without an error."""


class PostgresChannel:
    """Runs LISTEN on the connection that claims, so a notification finds both the backend and this thread awake.

    Within this class, a "channel" is a notification channel of Postgres. The connection listens to two channels that wake it:
    `queries.channel` wakes all workers, and `wake_channel` wakes only this worker.

    Each of the two also has a standby channel, which reports that a job woke another worker. The other worker may be dead,
    frozen or busy, so this worker goes on standby: it claims too, about a second later. The delayed claim covers all jobs that
    arrive until then, so the connection stops listening to the standby channels meanwhile.

    Notifications do not pass through a transaction pooler. Behind such a pooler, a new job does not end `wait`.

    `verify` and `notify` are given if the connection is to `listen_url`. `verify` checks the connection before it is used.
    `notify` sends a notification to a channel over another connection.
    """

    def __init__(
        self,
        pool: Pool,
        queries: QueryCatalog,
        wake_channel: str,
        ranges: Ranges,
        verify: Callable[[Session], None] | None = None,
        notify: Callable[[str], object] | None = None,
    ) -> None:
        self._ranges = ranges
        self._pool = pool
        self._queries = queries
        self._pipeline = pool.connect(plan_mode="generic")
        # Some poolers release the server connection after the first transaction and drop the replies to a second one.
        # Behind a pooler, only one transaction may therefore be in flight.
        self.ahead = 1 if self._pipeline.pooled else 2
        self.wakes_one = not self._pipeline.pooled
        """Whether notifications arrive on this connection. It is named after `ChannelFeatures.wakes_one`, which it decides."""
        self._standby_channels = (queries.channel + STANDBY_SUFFIX, wake_channel + STANDBY_SUFFIX)
        self._standby_until: float | None = None
        if pool.pooler_detected and notify is None:
            pool.pooler_detected = False  # warn only once
            log.warning(
                "this worker connects to Postgres at %s through a pooler, so enqueues cannot wake it and jobs wait for the "
                "next poll: set listen_url to the server's own address, not the pooler's, or add pooler=true to the URL to "
                "silence this warning, or pooler=false if the pooler is in session mode",
                pool.location,
            )
        try:
            with pool.errors:
                if verify is not None:
                    verify(Session(self._pipeline, queries))
                # If `listen_url` seems to lead to a pooler (`pooled`) that the user did not declare (`pool.pooler`), test the
                # notifications. They still work if the pooler is in session mode.
                if self._pipeline.pooled and not pool.pooler and notify is not None:
                    self.wakes_one = self._receives_notifications(f"{wake_channel}_test", notify)
                if self.wakes_one:
                    self._run("listen", queries.channel, wake_channel, *self._standby_channels)
        except BaseException:
            self.close()
            raise

    def ignore(self, is_known: Callable[[str], bool]) -> None:
        """Ignore each notification for which `is_known(payload)` is true."""
        self._pipeline.ignores = is_known

    def send(self, calls: Sequence[QueryCall], durable: bool) -> None:
        self._ranges.update_for(calls)
        with self._pool.errors:
            self._pipeline.send(self._queries, self._ranges.adapt(calls), durable)

    def poll(self) -> list[list[Row]] | None:
        with self._pool.errors:
            results = self._pipeline.poll()
            if results is None and not self._pipeline.idle:
                self._pipeline.check_deadline()
            return results

    def wait(self, timeout: float, wakeup: Wakeup, on_notify: Sequence[QueryCall]) -> bool:
        """Sleep until the server sends something, `wakeup` is notified, or at most `timeout` seconds.

        Returns whether a notification has arrived, or the standby has ended. In that case, `on_notify` has already been sent.
        """
        pipeline = self._pipeline
        self._ranges.update_for(on_notify)
        with self._pool.errors:
            # Encoded before the wait, to cut the latency after it.
            encoded = encode_calls(self._queries, self._ranges.adapt(on_notify), durable=False)
            self._update_standby()
            if not pipeline.notified:
                if self._standby_until is not None and pipeline.idle:
                    timeout = min(timeout, max(0.0, self._standby_until - monotonic()))
                wakeup.wait(min(timeout, self._check_deadline()), pipeline.socket)
                pipeline.read(readable=not pipeline.quiet)
                self._update_standby()
            notified = pipeline.notified
            pipeline.notified = False
            if notified and encoded:
                pipeline.send_encoded(encoded)
            return notified

    def close(self) -> None:
        self._pipeline.close()

    def _receives_notifications(self, channel: str, notify: Callable[[str], object]) -> bool:
        """Test whether a notification reaches this connection while it is idle, and warn if it does not.

        The pool detects a pooler by a process id that differs from the backend's. That does not show the pooler's mode. A
        pooler in session mode passes this test.
        """
        pipeline = self._pipeline
        self._run("listen", channel)
        pipeline.notified = False
        notify(channel)
        give_up_at = monotonic() + _TEST_SECONDS
        while not pipeline.notified and ready([pipeline.socket], timeout=max(0.0, give_up_at - monotonic()))[0]:
            pipeline.read()
        received = pipeline.notified
        self._run("unlisten", channel)
        pipeline.notified = False
        if not received:
            log.warning(
                "a test notification did not arrive through listen_url, Postgres at %s, within %g s, so enqueues cannot wake "
                "this worker and jobs wait for the next poll: set listen_url to the server's own address or to a pooler in "
                "session mode, not transaction mode",
                self._pool.location,
                _TEST_SECONDS,
            )
        return received

    def _check_deadline(self) -> float:
        """Raise if the connection is silent, and otherwise return the seconds until the next check."""
        pipeline = self._pipeline
        if self.wakes_one:
            return pipeline.keep_alive()
        # Do not ping. This connection gets no notifications, and a pooler may drop a request that is sent during a ping.
        return math.inf if pipeline.idle else pipeline.check_deadline()

    def _update_standby(self) -> None:
        """Begin or end the standby. The end of the standby counts as a notification, and so triggers a claim."""
        pipeline = self._pipeline
        # `notified` means that this worker was woken. `other_notified` means that a standby channel has reported a job.
        if pipeline.notified:
            pipeline.other_notified = False  # the claim that follows covers the reported jobs too
        elif not pipeline.idle:
            return  # the pending replies would be mistaken for the reply to LISTEN or UNLISTEN
        elif self._standby_until is None:
            if pipeline.other_notified:
                self._standby_until = monotonic() + random.uniform(*_STANDBY_SECONDS)  # noqa: S311  # not for security
                self._run("unlisten", *self._standby_channels)
        elif monotonic() >= self._standby_until:
            self._run("listen", *self._standby_channels)
            self._standby_until = None
            pipeline.notified = True
            pipeline.other_notified = False

    def _run(self, command: str, *channels: str) -> None:
        """Run LISTEN or UNLISTEN. psycopg's own `execute` would consume the notifications that arrive meanwhile."""
        # Postgres cuts the name of a prepared statement at 63 bytes.
        statements = {f"{command}_{zlib.crc32(channel.encode()):08x}": f"{command} {channel}" for channel in channels}
        self._pipeline.send_encoded([(name, Query(name, text, qualify=str), []) for name, text in statements.items()])
        self._pipeline.results()
