"""A relay on the loopback interface that delays traffic to and from a store, as a network would."""

from __future__ import annotations

import asyncio
import selectors
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from urllib.parse import parse_qs, urlsplit

POSTGRES_SOCKET = ".s.PGSQL.5432"


@contextmanager
def distant(url: str, round_trip: float) -> Iterator[str]:
    """Yield a URL for the same Postgres or Redis store, with `round_trip` seconds added to each request and reply."""
    store = urlsplit(url)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if store.port:
            upstream = await asyncio.open_connection(store.hostname, store.port)
        else:
            upstream = await asyncio.open_unix_connection(f"{parse_qs(store.query)['host'][0]}/{POSTGRES_SOCKET}")
        with suppress(asyncio.CancelledError):
            await asyncio.gather(_forward(reader, upstream[1], round_trip / 2), _forward(upstream[0], writer, round_trip / 2))

    # The default selector, epoll, rounds timeouts up to whole milliseconds.
    with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(selectors.SelectSelector())) as runner:
        server = runner.run(asyncio.start_server(serve, "127.0.0.1", 0))
        loop = runner.get_loop()
        thread = threading.Thread(target=loop.run_forever, daemon=True)
        thread.start()
        try:
            user = f"{store.username}@" if store.username else ""
            yield f"{store.scheme}://{user}127.0.0.1:{server.sockets[0].getsockname()[1]}{store.path}"
        finally:
            loop.call_soon_threadsafe(loop.stop)
            thread.join()
            server.close()


async def _forward(source: asyncio.StreamReader, target: asyncio.StreamWriter, delay: float) -> None:
    """Copy a stream. Each chunk is delayed by itself, so pipelined requests pay the delay once."""
    loop = asyncio.get_running_loop()

    def deliver(chunk: bytes) -> None:
        if not target.is_closing():
            target.write(chunk)

    try:
        with suppress(ConnectionError):
            while chunk := await source.read(1 << 20):
                loop.call_later(delay, deliver, chunk)
        await asyncio.sleep(delay)
    finally:
        target.close()
