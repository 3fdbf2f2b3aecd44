"""Health facts and warnings about the Redis server."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from rota.errors import StoreError, StoreUnavailable
from rota.model import StoreHealth, StoreWarning
from rota.stores.redis import migrate, repair
from rota.stores.redis.client import Client
from rota.stores.redis.errors import MEMORY_REMEDY, error_code
from rota.stores.redis.transfer import store as transfer

_OR_ACCEPT = ", or accept the loss with allow_eviction=true in the URL"
_MEMORY_WARNING = 0.9
"""The fraction of `maxmemory` in use at which a warning is reported."""


def report(client: Client, allows_eviction: bool) -> StoreHealth:
    jobs = client.send(b"ZCARD", client.key("all"))  # first, since only a command with a key is redirected to the right node
    time = client.send(b"TIME")
    assert isinstance(time, list)
    info = _info(client)
    facts: dict[str, str | int | float] = {
        "store": "redis",
        "server": _server(info),
        "prefix": client.prefix,
        "jobs": int(jobs) if isinstance(jobs, int) else 0,
        "memory_bytes": int(info.get("used_memory", 0)),
        "most_memory_bytes": int(info.get("maxmemory", 0)),
        "layout": migrate.NEEDS,  # the first layout version; later versions only add to it, without a migration
    }
    if "maxmemory_policy" not in info:  # some hosted servers leave it out
        facts["eviction_policy"] = "unknown"
    if (cluster := client.connections.cluster) is not None:
        facts.update(client.connections.call(cluster.facts))
    now = int(time[0]) * 1_000_000 + int(time[1])
    lock = transfer.current_lock(client)
    lost_keys_message = repair.warning(client, now)
    warnings = ({StoreWarning.LOST_KEYS: lost_keys_message} if lost_keys_message else {}) | _warnings(
        client, info, allows_eviction
    )
    health = StoreHealth.named(now, warnings, facts)
    return health if lock is None else replace(health, warnings=[lock.words, *health.warnings])


def why_evicts(client: Client) -> str | None:
    """Return the problem and its remedy, if the server is known to delete jobs when its memory is full."""
    try:
        info = _info(client)
    except StoreUnavailable:
        raise
    except StoreError:  # the user may not run INFO
        return None
    if int(info.get("maxmemory", 0)) and (problem := _eviction(info)):
        return problem + _OR_ACCEPT
    return None


def _eviction(info: Mapping[str, str]) -> str | None:
    # The volatile policies evict only keys that expire, and no job's key does. Values stored for Celery can expire, but the
    # memory warning appears before the server evicts one.
    if not (policy := info.get("maxmemory_policy", "")).startswith("allkeys-"):
        return None
    return (
        f"maxmemory-policy is {policy}: the server silently evicts jobs when memory runs out; set it to noeviction, so that "
        "new jobs are rejected instead"
    )


def _warnings(client: Client, info: Mapping[str, str], allows_eviction: bool) -> dict[StoreWarning, str]:
    warnings = {}
    maxmemory = int(info.get("maxmemory", 0))
    if problem := _eviction(info):
        if maxmemory and not allows_eviction:
            warnings[StoreWarning.EVICTS_JOBS] = problem + _OR_ACCEPT
        else:
            warnings[StoreWarning.EVICTION] = problem
    if maxmemory and (used := int(info.get("used_memory", 0))) >= maxmemory * _MEMORY_WARNING:
        warnings[StoreWarning.MEMORY] = (
            f"{used / maxmemory:.0%} of the server's memory limit of {maxmemory} bytes is in use, and new jobs are rejected "
            f"at the limit: {MEMORY_REMEDY}"
        )
        if _rejects_writes(client, "OOM"):
            warnings[StoreWarning.MEMORY_FULL] = f"the server is out of memory and rejects every new job: {MEMORY_REMEDY}"
    # INFO has this field only if the server requires a minimum number of replicas.
    if "min_slaves_good_slaves" in info and _rejects_writes(client, "NOREPLICAS"):
        warnings[StoreWarning.READ_ONLY] = (
            "the server rejects writes because it has too few replicas: check the replicas, or lower min-replicas-to-write"
        )
    if info.get("aof_enabled") == "0":
        if _writes_snapshots(client):
            warnings[StoreWarning.NO_APPEND_ONLY] = (
                "there is no append-only file: a crash of the server loses the jobs since its last snapshot; set appendonly yes"
            )
        else:
            warnings[StoreWarning.NO_PERSISTENCE] = (
                "the server has no persistence: a restart loses every job; set appendonly yes, unless you rely on replicas"
            )
    if info.get("aof_last_write_status") == "err" or info.get("rdb_last_bgsave_status") == "err":
        warnings[StoreWarning.DISK_FULL] = (
            "the server's disk is full or not writable, so it cannot save jobs and may reject every change: free disk space, "
            "or check its log"
        )
    if info.get("role") == "slave":
        warnings[StoreWarning.REPLICA] = "this server is a read-only replica: point the URL at the primary, or at its Sentinels"
    return warnings


def _rejects_writes(client: Client, code: str) -> bool:
    """Return whether a trial write fails with this error code.

    Nothing changes, because `XX` writes only to an existing key and this key never exists.
    """
    try:
        client.send(b"SET", client.key("nothing"), b"", b"XX")
    except StoreError as error:
        return error_code(error.__cause__) == code
    return False


def _writes_snapshots(client: Client) -> bool:
    """Return whether the server writes snapshots. Assumes that it does if the setting cannot be read."""
    try:
        found = client.send(b"CONFIG", b"GET", b"save")
    except StoreError:
        return True  # hosted servers often disable CONFIG
    # The reply is [name, value]. An empty value turns snapshots off.
    is_turned_off = isinstance(found, list) and len(found) == 2 and not found[1]
    return not is_turned_off


def _server(info: Mapping[str, str]) -> str:
    if "valkey_version" in info:
        return f"Valkey {info['valkey_version']}"
    return f"Redis {info.get('redis_version', '')}".strip()


def _info(client: Client) -> dict[str, str]:
    reply = client.send(b"INFO")
    assert isinstance(reply, bytes)
    lines = (line.partition(":") for line in reply.decode("utf-8", "replace").splitlines() if ":" in line)
    return {name: value for name, _, value in lines}
