"""Programs of conda-forge for the tests, each in a folder of the project's own, so that nothing has to be installed.

A program that cannot be had raises: no test is ever skipped for want of one.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from pathlib import Path

from support.fetch_guard import require_slow
from support.once import made_once

CHANNEL = "conda-forge"
FETCH_TIMEOUT = 100
"""How many seconds it may take to get a program: a test that waits for it has 120."""


def installed(root: Path, package: str, remedy: str, platform: str = "") -> Path:
    """The folder `root` with a package, such as `redis-server 7.2.*`, and all that it needs: got when it is first asked for.

    The remedy is what to do where it cannot be had. `platform` names another system than this one, such as `win-64`.
    """
    require_slow(package)
    return made_once(root, lambda work: _got(work / "root", root, package, remedy, platform))


def _got(made: Path, root: Path, package: str, remedy: str, platform: str) -> Path:
    # What was downloaded stays, for the next package or the next try.
    arguments = [package, str(made), str(root), str(root.parent / "cache"), platform]
    try:
        # In a process of its own, which can be given up, and whose threads do not stay with the tests.
        subprocess.run(
            [sys.executable, "-m", "support.conda_forge", *arguments],
            cwd=Path(__file__).parents[1],
            capture_output=True,
            text=True,
            check=True,
            timeout=FETCH_TIMEOUT,
        )
    except subprocess.TimeoutExpired:
        why = f"it took longer than {FETCH_TIMEOUT} s"
    except subprocess.CalledProcessError as failed:
        why = failed.stderr.strip()
    else:
        return made
    raise RuntimeError(f"the tests need {package}, which could not be had from conda-forge ({why}): {remedy}")


async def _install(package: str, made: str, root: str, cache: str, platform: str) -> None:
    """Install it into the folder `made`, which is to be called `root` in the end."""
    # Here, for all tests import this module, and hardly ever is anything to be got.
    from rattler import Client, Gateway, Platform, VirtualPackage, install, solve
    from rattler.networking import RetryMiddleware

    client = Client([RetryMiddleware(3)], timeout=FETCH_TIMEOUT)
    lists = Gateway(Path(cache, "lists"), client=client)
    target = Platform(platform) if platform else Platform.current()
    host = [] if platform else VirtualPackage.detect()
    await install(
        await solve([CHANNEL], [package], lists, platforms=[target, Platform("noarch")], virtual_packages=host),
        made,
        platform=target,
        cache_dir=Path(cache, "packages"),
        alternative_target_prefix=root,
        client=client,
        show_progress=False,
    )


if __name__ == "__main__":
    # Both ways by `_exit`: Python's usual end crashes now and then, over threads that the library still has.
    try:
        asyncio.run(_install(*sys.argv[1:]))
    except Exception as error:
        print(error, file=sys.stderr, flush=True)
        os._exit(1)
    os._exit(0)
