"""Real Valkey and Redis servers for the tests, so that a fresh machine needs no package but Python's.

A server that cannot be started raises: no test is ever skipped for want of one.
"""

from __future__ import annotations

import socket
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from itertools import groupby
from random import SystemRandom
from typing import Any, Literal
from urllib.parse import quote, urlencode

import redis
import trustme
from redis.backoff import NoBackoff
from redis.retry import Retry

from support.daemons import Daemon
from support.patience import PATIENCE
from support.redis_versions import ENCRYPTING, NEWEST, program
from support.workers import eventually

Listen = Literal["socket", "tcp", "tls"]

ADMIN = "tests"
"""The user that the tests themselves are, on every server, whatever passwords others need."""

SETTINGS = {
    "appendonly": "yes",
    "appendfsync": "always",
    "save": "",
    "bind": "127.0.0.1",
    "protected-mode": "no",
    "repl-diskless-sync": "yes",
    "repl-diskless-sync-delay": "0",  # a replica need not wait for others
}

HOST = "127.0.0.1"
PORTS = range(10_000, 20_000)
"""Where servers listen. The bus of a cluster is 10000 above, and both are below what systems give to outgoing connections."""

SLOTS = range(16_384)


class RedisServer:
    """A Valkey or Redis of one's own: made on construction, listening on a socket in its directory once started.

    It listens on a port of this machine too, plain or with TLS, where `listen` says so; `url` leads to that. The default user
    needs the `password`, if there is one; `users` are others, each with the rules that `ACL SETUSER` knows. Settings are the
    server's, with `_` for `-`. One that is made from another server, which listens on a port, is its replica, and lets in whom
    that does. One with
    `cluster_enabled="yes"` is a cluster by itself and has all the slots, unless it `joins_cluster`. One with a `peer` has a
    certificate from the same authority. Its directory is removed by `close`.
    """

    def __init__(
        self,
        version: str | None = None,
        listen: Listen = "socket",
        password: str = "",
        users: Mapping[str, str] | None = None,
        primary: RedisServer | None = None,
        certified: tuple[str, ...] = (HOST, "localhost"),
        joins_cluster: bool = False,
        peer: RedisServer | None = None,
        **settings: str | int,
    ) -> None:
        if primary is not None:
            if primary.port is None:
                raise ValueError("a replica reaches its primary on a port only: make that with listen='tcp' or 'tls'")
            listen, password, users = primary.listen, primary.password, primary.users
        self.listen: Listen = listen
        self.version = version or (ENCRYPTING if self.listen == "tls" else NEWEST)
        self._program = program(self.version)
        self.password = password
        self._certified = certified
        """The hosts that its certificate is for."""
        self.users = dict(users or {})
        self.port = None if self.listen == "socket" else free_port()
        self._daemon = Daemon("rota-redis-")
        self.directory = self._daemon.directory
        self.socket = self.directory / "socket"
        self.authority = self.directory / "authority.pem"
        """The certificate that vouches for the server's, where there is TLS."""
        peer = peer or primary
        self._trust = None if listen != "tls" else peer._trust if peer is not None else trustme.CA()
        wanted = SETTINGS | self._addresses() | {name.replace("_", "-"): str(value) for name, value in settings.items()}
        self._clustered = wanted.get("cluster-enabled") == "yes" and not joins_cluster
        self._settings = self.directory / "conf"
        lines = [" ".join((name, value or '""')) for name, value in wanted.items()]
        lines += [f"user {name} {rules}" for name, rules in ({ADMIN: "on nopass ~* &* +@all"} | self.users).items()]
        if password:
            lines.append(f'requirepass "{password}"')
        if primary is not None:
            lines.append(f"replicaof {HOST} {primary.port}")
        self._settings.write_text("\n".join(lines) + "\n")
        self._admin = self.client(client_name=ADMIN)

    def start(self, anonymous: bool = False) -> None:
        """With `anonymous` the tests connect without a user or a name, for a server that lacks AUTH or CLIENT."""
        if anonymous:
            self._admin = redis.Redis(unix_socket_path=str(self.socket), protocol=2, retry=Retry(NoBackoff(), 1))
        self._daemon.start([*self._program, str(self._settings)], self._admin.ping)
        if self._clustered:
            self._take_slots()

    def stop(self) -> None:
        self._daemon.stop()

    def restart(self) -> None:
        self.stop()
        self.start()

    def kill(self) -> None:
        """Kill the server at once, as a crash of the machine would."""
        self._daemon.kill()

    def pause(self) -> None:
        """Have the server stand still: its connections stay, and nobody is answered."""
        self._daemon.pause()

    def resume(self) -> None:
        self._daemon.resume()

    def set(self, **settings: str | int) -> None:
        """Change settings while it runs; they last over a restart."""
        for name, value in settings.items():
            self._admin.config_set(name.replace("_", "-"), value)
        self._admin.config_rewrite()

    def promote(self) -> None:
        """Have a replica take writes."""
        self._admin.replicaof("NO", "ONE")
        self._admin.config_rewrite()

    def follow(self, primary: RedisServer) -> None:
        """Become the replica of another server, and lose what that does not have."""
        self._admin.replicaof(HOST, str(primary.port))
        self._admin.config_rewrite()

    @property
    def running(self) -> bool:
        return self._daemon.running

    @property
    def log(self) -> str:
        return self._daemon.log

    def close(self) -> None:
        """Kill the server and remove its directory."""
        self._admin.close()
        self._daemon.close()

    def url(self, database: int = 0, user: str = "", password: str | None = None, **query: str) -> str:
        """Where it listens, for the default user with the password that it needs, or for another."""
        secret = self.password if password is None else password
        who = f"{quote(user, safe='')}:{quote(secret, safe='')}@" if user or secret else ""
        match self.listen:
            case "socket":
                return f"unix://{who}{self.socket}?{urlencode({'db': str(database)} | query)}"
            case "tcp":
                return f"redis://{who}{HOST}:{self.port}/{database}" + (f"?{urlencode(query)}" if query else "")
            case "tls":
                trusted = {"ssl_ca_certs": str(self.authority)}
                return f"rediss://{who}{HOST}:{self.port}/{database}?{urlencode(trusted | query)}"

    def client(self, **options: Any) -> redis.Redis:
        """The tests' own user, on the socket: with text for bytes, and tried again at once where a connection was lost."""
        usual = {"decode_responses": True, "retry": Retry(NoBackoff(), 1), "socket_timeout": PATIENCE}
        return redis.Redis(unix_socket_path=str(self.socket), username=ADMIN, password="any", **(usual | options))

    def info(self, section: str | None = None) -> dict[str, Any]:
        return self._admin.info(section) if section else self._admin.info()

    def clients(self) -> dict[int, str]:
        """The clients that are connected now, by id, each with what it is called and what it did last.

        Other servers are none of them, nor is the connection over which this is asked.
        """
        return {
            int(each["id"]): f"{each['user']} {each['name']}: {each['cmd']}"
            for each in self._admin.client_list()
            if each["name"] != ADMIN and not set(each["flags"]) & {"M", "S"}
        }

    def forget(self, prefix: str) -> None:
        """Delete what a store wrote, and see that all that is there begins with the prefix of some store."""
        for _, keys in groupby(enumerate(self._admin.scan_iter(count=1_000)), lambda pair: pair[0] // 1_000):
            batch = [str(key) for _, key in keys]
            assert [key for key in batch if not key.startswith("{")] == [], "a store wrote a key that begins with no prefix"
            if own := [key for key in batch if key.startswith(f"{{{prefix}}}:")]:
                self._admin.unlink(*own)

    def kill_clients(self) -> int:
        """Cut every client off, those that listen to channels too, and say how many there were."""
        kinds = ("normal", "pubsub")
        return sum(int(self._admin.client_kill_filter(_type=kind, skipme=True)) for kind in kinds)

    def _addresses(self) -> Mapping[str, str]:
        """The settings that say where the server listens, and where its files are."""
        here = {"dir": str(self.directory), "unixsocket": str(self.socket), "masteruser": ADMIN, "masterauth": "any"}
        if self._trust is None:
            return here | {"port": str(self.port or 0)}
        certificate = self._trust.issue_cert(*self._certified)
        self._trust.cert_pem.write_to_path(self.authority)
        certificate.private_key_pem.write_to_path(self.directory / "key.pem")
        certificate.cert_chain_pems[0].write_to_path(self.directory / "certificate.pem")
        return here | {
            "port": "0",
            "tls-port": str(self.port),
            "tls-ca-cert-file": str(self.authority),
            "tls-key-file": str(self.directory / "key.pem"),
            "tls-cert-file": str(self.directory / "certificate.pem"),
            "tls-auth-clients": "no",
            "tls-replication": "yes",
        }

    def _take_slots(self) -> None:
        if not self._admin.execute_command("CLUSTER SLOTS"):
            self._admin.execute_command("CLUSTER ADDSLOTS", *SLOTS)
        # A node that has just begun refuses to work for two seconds, in case that others know better.
        eventually(lambda: self._admin.execute_command("CLUSTER INFO")["cluster_state"] == "ok")


class Sentinel:
    """A Sentinel that watches a server, which listens on a port, and its replicas: alone, it decides alone.

    Clients ask it at `address` where the primary called `name` is.
    """

    def __init__(self, watched: RedisServer, name: str = "rota", patience: int = 1000) -> None:
        """A server is taken for dead after so many milliseconds without an answer."""
        if watched.port is None:
            raise ValueError("a Sentinel reaches servers on a port only: make them with listen='tcp' or 'tls'")
        self.name = name
        self.address = (HOST, free_port())
        self._program = program(watched.version)
        self._daemon = Daemon("rota-sentinel-")
        self._settings = self._daemon.directory / "conf"
        lines = [
            *(f"port {self.address[1]}", f"bind {HOST}", "protected-mode no", f"dir {self._daemon.directory}"),
            f"sentinel monitor {name} {HOST} {watched.port} 1",
            f"sentinel auth-user {name} {ADMIN}",
            f"sentinel auth-pass {name} any",
            f"sentinel down-after-milliseconds {name} {patience}",
            f"sentinel failover-timeout {name} 3000",
        ]
        self._tls: dict[str, Any] = {}
        if watched.listen == "tls":  # it shows the certificate of the server that it watches
            self._tls = {"ssl": True, "ssl_ca_certs": str(watched.authority), "ssl_check_hostname": False}
            lines += ["port 0", f"tls-port {self.address[1]}", "tls-auth-clients no", "tls-replication yes"]
            files = {"ca-cert": "authority", "key": "key", "cert": "certificate"}
            lines += [f"tls-{kind}-file {watched.directory / file}.pem" for kind, file in files.items()]
        self._settings.write_text("\n".join(lines) + "\n")
        self._admin = self.client()

    def start(self) -> None:
        self._daemon.start([*self._program, str(self._settings), "--sentinel"], self._admin.ping)
        with suppress(redis.ResponseError):  # Redis 6.2 does not know it, and sees a new replica after ten seconds
            self._admin.execute_command("SENTINEL DEBUG", "info-period", "100", "publish-period", "100")

    def kill(self) -> None:
        self._daemon.kill()

    def client(self, **options: Any) -> redis.Redis:
        """A connection to the Sentinel itself."""
        host, port = self.address
        usual = {"decode_responses": True, "retry": Retry(NoBackoff(), 1), "socket_timeout": PATIENCE}
        return redis.Redis(host=host, port=port, **(usual | self._tls | options))

    def primary(self) -> tuple[str, int]:
        """Host and port of the server that it takes for the primary now."""
        return self._admin.execute_command("SENTINEL GET-MASTER-ADDR-BY-NAME", self.name)

    def replicas(self) -> int:
        """How many replicas it knows that could take over."""
        known = self._admin.sentinel_slaves(self.name)
        return sum(not each["is_sdown"] and each["master-link-status"] == "ok" for each in known)

    @property
    def log(self) -> str:
        return self._daemon.log

    def close(self) -> None:
        self._admin.close()
        self._daemon.close()


@contextmanager
def serving(version: str | None = None, **options: Any) -> Iterator[RedisServer]:
    """A server that runs until the end of the block."""
    server = RedisServer(version, **options)
    try:
        server.start()
        yield server
    finally:
        server.close()


def free_port() -> int:
    """A port on which nobody listens, with one for the bus of a cluster above it."""
    for port in SystemRandom().sample(PORTS, 100):  # other test processes look for one too
        if _free(port) and _free(port + 10_000):
            return port
    raise RuntimeError(f"of the ports {PORTS.start} to {PORTS.stop} hardly any is free")


def _free(port: int) -> bool:
    with closing(socket.socket()) as trial:
        try:
            trial.bind((HOST, port))
        except OSError:
            return False
        return True
