"""Translates Redis errors into Rota errors that give the cause, the original message and a remedy."""

from __future__ import annotations

import re

import redis
from msgspec import Struct

from rota.errors import StoreError, StoreUnavailable
from rota.stores.redis.script_loader import commands_at
from rota.stores.shared.errors import provider_limit, unrecognized
from rota.stores.shared.transfer_lock import parse_error


class KnownError(Struct, frozen=True):
    """An error that is recognized by the message of the server or the driver."""

    pattern: re.Pattern[str]
    template: str
    """The message, with fields for `{location}`, `{detail}`, a script's `{command}` and the pattern's named groups."""
    transient: bool = True
    """Whether the error may be temporary, in which case it becomes `StoreUnavailable`."""


def _known_error(pattern: str, template: str, transient: bool = True) -> KnownError:
    return KnownError(re.compile(pattern), template, transient)


_LOGIN_REJECTED = "Redis at {location} rejected the credentials ({detail}): check the user and password in the URL"

MEMORY_REMEDY = (
    "raise its maxmemory, or delete old jobs with `rota jobs delete --status succeeded`; if `rota tasks` shows that waiting "
    "jobs fill it, stop their producer, and run them or delete them with `rota jobs delete --task NAME --status STATE`"
)
_OUT_OF_MEMORY = "Redis at {location} is out of memory ({detail}): " + MEMORY_REMEDY

_READ_ONLY = re.compile(r"\bREADONLY\b")
_NAME_MISMATCH = re.compile(r"(IP address|Hostname) mismatch")

_KNOWN = (
    _known_error(
        # Must be first: the driver appends each Sentinel's error, which may match any other pattern.
        r"No master found|no sentinel",
        "none of the Sentinels at {location} reports a primary ({detail}): check that they are running, monitor the "
        "service in the URL and accept this client, which may need sentinel_password in the URL",
    ),
    _known_error(
        r"\bOOM\b|used memory >",
        _OUT_OF_MEMORY,
    ),
    _known_error(
        r"(?i)\b(requests?|commands?|bandwidth|connections?|rate) (limit )?exceeded|quota exceeded",
        "Redis at {location} has reached a limit of its provider ({detail}): wait, or raise the limit of your plan",
    ),
    _known_error(
        _READ_ONLY.pattern,
        "Redis at {location} is a read-only replica ({detail}): point the URL at the primary, or at its Sentinels "
        "with redis+sentinel://",
    ),
    _known_error(
        r"No matching script|\bNOSCRIPT\b",
        "the script cache of Redis at {location} was flushed just before a script ran ({detail}): nothing changed, try again",
    ),
    _known_error(
        r"\bLOADING\b|is loading the dataset",
        "Redis at {location} is still loading its data ({detail}): wait until it has finished",
    ),
    _known_error(
        r"\bMISCONF\b",
        "Redis at {location} cannot write to its disk and rejects changes ({detail}): free disk space, or check its log",
    ),
    _known_error(
        r"\bMASTERDOWN\b", "Redis at {location} is a replica that has lost its primary ({detail}): wait, or check the primary"
    ),
    _known_error(
        r"\bNOREPLICAS\b",
        "Redis at {location} rejects writes because it has too few replicas ({detail}): check the replicas, or lower "
        "min-replicas-to-write",
    ),
    _known_error(
        r"\b(?:MOVED|ASK) \d+ (?P<node>\S+)",
        "the cluster node at {location} does not hold the jobs and redirects to {node} ({detail}): write "
        "redis+cluster:// in the URL, or rediss+cluster:// for TLS, to follow the jobs to any node",
    ),
    _known_error(
        r"\bCROSSSLOT\b",
        "the keys of one prefix map to different cluster slots at {location} ({detail}): any proxy in between must "
        "honour hash tags",
        transient=False,
    ),
    _known_error(
        r"\b(CLUSTERDOWN|TRYAGAIN)\b|[Cc]luster is down|Hash slot not served",
        "the cluster at {location} cannot serve the jobs now ({detail}): wait, or check its nodes",
    ),
    _known_error(
        r"executing the script can't run|in script: User \S+ has no permissions to run",
        "this user lacks permissions in Redis at {location}, which refuses {command} in scripts ({detail}): grant it with "
        "ACL SETUSER",
        transient=False,
    ),
    _known_error(
        r"\bNOPERM\b|has no permissions|ACL failure in script|The user executing the script can't",
        "this user lacks permissions in Redis at {location} ({detail}): let it run all commands of @read, @write, "
        "@scripting, @transaction, @pubsub, @connection, TIME and INFO on the keys and channels that begin with the "
        "prefix, and check that the URL has the right prefix",
        transient=False,
    ),
    _known_error(
        r"\b(NOAUTH|WRONGPASS)\b|[Aa]uthentication required|invalid (username|password)|without any password configured",
        _LOGIN_REJECTED,
    ),
    _known_error(
        r"\bBUSY\b|busy running a script",
        "Redis at {location} is busy running another script ({detail}): wait, or stop it with SCRIPT KILL",
    ),
    _known_error(
        r"\bUNKILLABLE\b|Script killed",
        "a script was killed in Redis at {location} ({detail}): it changed nothing and is retried",
    ),
    _known_error(
        r"max number of clients",
        "Redis at {location} has reached its connection limit ({detail}): raise maxclients, or run fewer processes",
    ),
    _known_error(
        r"DB index is out of range|invalid DB index|SELECT is not allowed",
        "Redis at {location} has no such database ({detail}): correct its number in the URL",
        transient=False,
    ),
    _known_error(
        r"\bDENIED\b",
        "Redis at {location} is in protected mode and rejects remote clients ({detail}): set a password and a bind address",
    ),
    _known_error(
        r"connecting to [^ /]+:\d+\. No such file",
        "a TLS file in the URL of Redis at {location} does not exist ({detail}): correct ssl_ca_certs, ssl_certfile "
        "or ssl_keyfile in the URL",
        transient=False,
    ),
    _known_error(
        _NAME_MISMATCH.pattern,
        "the certificate of Redis at {location} is for another host ({detail}): put one of its names in the URL, or add "
        "ssl_check_hostname=false to accept any certificate of a trusted authority",
    ),
    _known_error(
        r"(?i)\bSSL:|\[SSL|\[X509|certificate verify|wrong version number|certificate is not valid",
        "the TLS connection to Redis at {location} failed ({detail}): check that the server uses TLS on this port, "
        "and check ssl_ca_certs in the URL",
    ),
    _known_error(
        r"Protocol error, got|Protocol Error: ",
        "the server at {location} does not use the Redis protocol ({detail}): correct the host and port in the URL, "
        "and use rediss:// if the port uses TLS",
        transient=False,
    ),
    _known_error(
        r"Name or service not known|name resolution|nodename nor servname|No address associated",
        "the host name of Redis at {location} cannot be resolved ({detail}): correct it in the URL, or check this "
        "machine's DNS",
    ),
    _known_error(
        # The error codes OLD and UNSHARDED do not come from Redis, but from Rota's script `jobs/open.lua`.
        r"\bOLD\b",
        "the server at {location} is older than Redis 6.2 ({detail}): use Redis 6.2 or newer, or Valkey",
        transient=False,
    ),
    _known_error(
        r"(?i)command is not allowed from script|unknown (redis |valkey |server )?command called from",
        "Redis at {location} refuses {command} in scripts ({detail}): Rota needs it there, so undo any rename-command for it, "
        "or use a server or hosted service that allows it",
        transient=False,
    ),
    _known_error(
        r"(?i)unknown (redis |valkey |server )?command",
        "the server at {location} has no such command ({detail}): Rota needs a Redis or Valkey with no renamed or "
        "disabled commands",
        transient=False,
    ),
    _known_error(
        r"WRONGTYPE|unpack|attempt to|bad argument|not an integer|Missing bytes in input|Bad data format",
        "Redis at {location} contains unexpected data ({detail}): check whether another program writes keys under this prefix",
        transient=False,
    ),
)
"""In order of precedence: the first match wins."""

_KNOWN_ON_CLUSTER = (
    _known_error(
        r"^(ASK|TRYAGAIN)\b",
        "the slot of the jobs is migrating between nodes of the cluster at {location} ({detail}): wait until it has moved, "
        "or finish an interrupted migration with `valkey-cli --cluster fix`",
    ),
    _known_error(
        r"^MOVED \d+ (?P<node>\S+)",
        "the jobs have moved to the node {node} of the cluster at {location} ({detail}): if this lasts, check that the "
        "nodes agree with `valkey-cli --cluster check`",
    ),
    _known_error(
        r"belongs to another cluster",
        "an address of the cluster at {location} was taken over ({detail}): wait for the failover, or check that the URL "
        "names a running node of the right cluster",
    ),
    _known_error(
        r"cluster support disabled",
        "the server at {location} is not a cluster node ({detail}): remove +cluster from the URL",
        transient=False,
    ),
    _known_error(
        r"\bUNSHARDED\b",
        "the cluster at {location} is older than Redis 7 ({detail}): upgrade it, or remove +cluster from the URL and name "
        "the node that holds the jobs",
        transient=False,
    ),
    _known_error(
        r"no permissions to run the 'cluster",
        "this user lacks permissions in Redis at {location} ({detail}): grant it +cluster|slots on every node",
        transient=False,
    ),
    *_KNOWN,
)
"""The known errors for a `+cluster` URL, in order of precedence."""


_CLIENT_REPR = re.compile(r"<redis\.client\.Redis\(.*?host=([^,]*),port=(\d+).*?\)>\)>\)>")
"""The driver's repr of a Sentinel client, which includes all its settings."""

_ECHOED_ARGUMENTS = ", with args beginning with:"
"""In an "unknown command" error, the text after this marker contains parts of scripts or jobs."""

_SCRIPT_LINE = re.compile(r"([0-9a-f]{40})(?:\):|, on) @user_script:(\d+)")
"""The digest and line of a script that failed, as Redis 6.2 and later versions give them."""

_DISCONNECTED = re.compile(r"reset by peer|closed by server|Broken pipe")
"""Messages for a connection that the server closed, for example because it expected TLS."""


def redact(error: Exception) -> None:
    """Remove passwords from a driver's error in place, since a traceback prints that error as the cause of Rota's error.

    A server that does not know AUTH repeats the command's arguments in its error. Some versions of the driver list a Sentinel's
    settings in their errors.
    """
    if _ECHOED_ARGUMENTS in str(error) or _CLIENT_REPR.search(str(error)):
        error.args = (_redacted(error),)


def _redacted(error: Exception) -> str:
    return _CLIENT_REPR.sub(r"\1:\2", " ".join(str(error).partition(_ECHOED_ARGUMENTS)[0].split()))


def translate(error: Exception, location: str, cluster: bool = False) -> StoreError:
    """Return the Rota error for a driver error, with a one-line message."""
    detail = _redacted(error) or type(error).__name__
    if locked := parse_error(detail):
        return locked
    known_errors = _KNOWN_ON_CLUSTER if cluster else _KNOWN
    for each in known_errors:
        # The driver strips some error codes from its messages. `_code` puts the code back, so that patterns can match it.
        if found := each.pattern.search(f"{_code(error)}{detail}"):
            message = each.template.format(location=location, detail=detail, command=_command(detail), **found.groupdict())
            if not each.transient:
                return StoreError(message)
            unavailable = StoreUnavailable(message)
            unavailable.login_rejected = each.template == _LOGIN_REJECTED
            unavailable._out_of_memory = each.template == _OUT_OF_MEMORY
            return unavailable
    if isinstance(error, redis.TimeoutError):
        return StoreUnavailable(
            f"Redis at {location} does not respond ({detail}): check that it is running and not overloaded, that it uses "
            "TLS if the URL does, and that no firewall blocks it"
        )
    if isinstance(error, redis.ConnectionError | OSError):
        tls = ", with rediss:// if the port uses TLS" if _DISCONNECTED.search(detail) else ""
        return StoreUnavailable(
            f"Redis at {location} cannot be reached ({detail}): check that it is running and that the URL is correct{tls}"
        )
    if limit := provider_limit(f"Redis at {location}", detail):
        return limit
    if "Error running script" in detail or "@user_script" in detail:
        message = (
            f"a script failed in Redis at {location} ({detail}): check that the server lets scripts run all commands, on any "
            "key that begins with the prefix"
        )
    else:
        message = f"Redis at {location} refused a command: {detail}"
    return unrecognized(StoreError(message))


def _command(detail: str) -> str:
    """Name the command at which a script failed."""
    found = _SCRIPT_LINE.search(detail)
    names = commands_at(found[1], int(found[2])) if found else []
    return f"the command {' or '.join(names)}" if names else "a command"


_CODES: tuple[tuple[type[Exception], str], ...] = (
    (redis.exceptions.OutOfMemoryError, "OOM"),
    (redis.exceptions.ReadOnlyError, "READONLY"),
    (redis.exceptions.BusyLoadingError, "LOADING"),
    (redis.exceptions.NoPermissionError, "NOPERM"),
    (redis.exceptions.AuthenticationError, "NOAUTH"),
    (redis.exceptions.MasterDownError, "MASTERDOWN"),
    (redis.exceptions.MovedError, "MOVED"),
    (redis.exceptions.AskError, "ASK"),
    (redis.exceptions.TryAgainError, "TRYAGAIN"),
    (redis.exceptions.ClusterDownError, "CLUSTERDOWN"),
    (redis.exceptions.ClusterCrossSlotError, "CROSSSLOT"),
)


def error_code(error: BaseException | None) -> str:
    """Return the first word of a server's error reply, such as `MOVED`, even if the driver has stripped it from the message.

    Returns an empty string for any other error.
    """
    return f"{_code(error)}{error}".partition(" ")[0] if isinstance(error, redis.ResponseError) else ""


def is_read_only(error: BaseException | None) -> bool:
    """Return whether a replica has rejected a write. Redis 6.2 puts the code inside the error of a script."""
    return isinstance(error, redis.ResponseError) and _READ_ONLY.search(f"{_code(error)}{error}") is not None


def is_name_mismatch(error: redis.RedisError) -> bool:
    """Return whether a trusted certificate does not cover the host that was asked for."""
    return _NAME_MISMATCH.search(str(error)) is not None


def _code(error: Exception) -> str:
    """Return the error code that the driver has stripped from the message, followed by a space, or else an empty string.

    The driver strips each code for which it has an exception class.
    """
    return next((f"{code} " for kind, code in _CODES if isinstance(error, kind)), "")
