"""Makes the simulation's store read replies and wake workers as SQLite, Postgres or Redis does.

Each store's own channel runs here, on simulated connections. Only the server's side is a model.
"""

from simulation.servers.base import Server
from simulation.servers.postgres import PostgresServer
from simulation.servers.redis import RedisServer
from simulation.servers.sqlite import SqliteServer

SERVERS: dict[str, type[Server]] = {"postgres": PostgresServer, "redis": RedisServer, "sqlite": SqliteServer}
