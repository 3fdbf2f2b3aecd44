"""Functions that are tasks of two apps, whose stores are in the folder `SHARDS`."""

import os

from rota import Rota

apps = [Rota(f"sqlite:///{os.environ['SHARDS']}/{number}.db") for number in range(2)]


def plain(number: int) -> int:
    return number


async def awaited(number: int) -> int:
    return number


def isolated(number: int) -> int:
    apps[0].send("note", number)
    return number


@apps[1].task(keep_result=True, isolated=True)
@apps[0].task(keep_result=True, isolated=True)
def stacked(number: int) -> int:
    return number


shards = [app.task(keep_result=True)(plain) for app in apps]
async_shards = {number: app.task(keep_result=True)(awaited) for number, app in enumerate(apps)}
isolated_shards = [app.task(keep_result=True, isolated=True)(isolated) for app in apps]
