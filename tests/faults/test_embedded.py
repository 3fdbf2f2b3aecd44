"""An embedded worker does not harm its host program."""

from __future__ import annotations

import re
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
from fleet import Fleet, Program

from rota import Rota
from rota.model import State
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


def test_a_web_server_keeps_responding_while_the_store_is_unavailable(
    disposable_postgres: PostgresServer, tmp_path: Path, execution_log: Path
) -> None:
    with Rota(disposable_postgres.url()) as app:
        fleet = Fleet(tmp_path, disposable_postgres.url(), execution_log)
        try:
            web = fleet.program("fault_web")
            assert app.get(fetch(web, "/enqueue")).wait(PATIENCE).status is State.SUCCEEDED
            disposable_postgres.stop("immediate")
            eventually(lambda: web.log.count("the store is unavailable") >= 3)
            assert fetch(web, "/") == "here"
            with pytest.raises(HTTPError, match="503"):
                fetch(web, "/enqueue")
            assert fetch(web, "/") == "here"
            disposable_postgres.start()
            assert app.get(eventually(lambda: fetch(web, "/enqueue"))).wait(PATIENCE).status is State.SUCCEEDED
            assert web.alive
        finally:
            fleet.close()


def fetch(web: Program, path: str) -> str:
    port = eventually(lambda: re.search(r"port=(\d+)", web.log))[1]
    with urlopen(f"http://127.0.0.1:{port}{path}", timeout=PATIENCE) as page:
        return str(page.read().decode())
