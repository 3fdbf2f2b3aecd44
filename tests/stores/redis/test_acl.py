"""A worker whose Redis user lacks permissions does not start, and reports the missing ones."""

from __future__ import annotations

import re
from contextlib import closing
from pathlib import Path

import pytest

from rota import Rota, StoreError
from rota.stores import open_store
from rota.stores.redis import script_loader
from rota.testing.contract.helpers import join
from rota.worker import Worker
from support.redis_servers import serving
from support.redis_versions import FETCHING, NEWEST


@pytest.mark.timeout(FETCHING)
@pytest.mark.parametrize("version", ["redis-6.2", NEWEST])
def test_permission_for_each_script_command_is_checked_before_anything_is_written(version: str) -> None:
    texts = "".join(path.read_text() for path in Path(script_loader.__file__).parent.rglob("*.lua"))
    names = sorted({name.lower() for name in re.findall(r"call\('?([A-Z]+)\b", texts)} - {"time", "pubsub", "info", "rename"})
    with serving(version=version, users={"u": "on >p ~* &* +@all"}) as server, server.client() as admin:
        with closing(open_store(server.url(user="u", password="p"))) as store:
            store.open()
            before = admin.keys()
            admin.acl_setuser("u", enabled=True, commands=[f"-{name}" for name in names])
            with pytest.raises(StoreError, match=f"let it run {', '.join(names)} on"):
                join(store)
        assert admin.keys() == before


def test_a_worker_without_channel_permissions_exits_at_startup() -> None:
    with serving(users={"u": "on >p ~* resetchannels +@all"}) as server, Rota(server.url(user="u", password="p")) as app:
        worker = Worker(app)
        worker.start()
        assert worker.wait(60)
        assert "publish, subscribe on the keys ~{rota}* and the channels &{rota}:*" in str(worker.trouble)
