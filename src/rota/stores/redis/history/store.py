"""The operations of `RedisStore` for the history and other series."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import SeriesRange, SeriesRow
from rota.rules.history.series import (
    APP_RETENTIONS,
    AUDIT,
    AUDIT_JOBS,
    AUDIT_SUBJECTS,
    CELERY_NOTICES,
    CELERY_NOTICES_VERSION,
    HOOK_NOTICES_VERSION,
    RESUMED,
    STACK_REQUESTS,
    STACKS,
    SUPERVISOR_REQUESTS,
    TENANTS,
    TENANTS_SINCE,
)
from rota.stores.redis.feature import RedisFeature
from rota.stores.redis.transfer import store as transfer
from rota.stores.shared import transfer_lock
from rota.stores.shared.series import FORM_LOCK

_URGENT = frozenset(
    {SUPERVISOR_REQUESTS, RESUMED, STACK_REQUESTS, STACKS, AUDIT, AUDIT_SUBJECTS, *AUDIT_JOBS, APP_RETENTIONS}
    | {CELERY_NOTICES, CELERY_NOTICES_VERSION, HOOK_NOTICES_VERSION, TENANTS, TENANTS_SINCE, FORM_LOCK}
)
"""The series that are written even at the server's memory limit. Operators' commands, pruning and running jobs write them."""


class RedisSeries(RedisFeature):
    def read_series(self, ranges: Sequence[SeriesRange], now: Micros | None = None) -> tuple[Micros, list[SeriesRow]]:
        reply = self._ready().run("read_series", _series_ranges(ranges), now=now)
        server_time, found = msgpack.decode(reply, type=tuple[int, list[list[str]]])
        rows = []
        for wanted, members in zip(ranges, found, strict=True):
            for member in members:
                position, _, data = member.partition(":")
                rows.append(SeriesRow(wanted.series, int(position), data))
        read_at = server_time if now is None else now
        return read_at, rows

    def put_series(self, row: SeriesRow) -> int:
        return msgpack.decode(self._ready().run("put_series", _series_rows([row]), row.series in _URGENT), type=int)

    def swap_series(
        self, expected: str | None, version: SeriesRow, delete: Sequence[SeriesRange], put: Sequence[SeriesRow]
    ) -> bool:
        reply = self._ready().run(
            "swap_series", expected, _series_ranges(delete), _series_rows([version, *put]), version.series in _URGENT
        )
        return msgpack.decode(reply, type=bool)

    def load_series(self, lock_id: str, delete: Sequence[SeriesRange], put: Sequence[SeriesRow]) -> None:
        """Import history under the transfer lock whose id is `lock_id`."""
        client = self._ready()
        transfer_lock.check_held(transfer.current_lock(client), lock_id)
        if not msgpack.decode(client.run("load_series", lock_id, _series_ranges(delete), _series_rows(put)), type=bool):
            raise StoreError("this store is not locked for importing history: another `rota move` may have finished")


def _series_ranges(ranges: Sequence[SeriesRange]) -> list[tuple[str, str, str]]:
    """Encode ranges for a script. Positions are sent as text, because Lua would round large numbers."""
    return [(each.series, str(each.first), str(each.last)) for each in ranges]


def _series_rows(rows: Sequence[SeriesRow]) -> list[tuple[str, str, str]]:
    return [(row.series, str(row.position), row.data) for row in rows]
