"""Python for Windows, from conda-forge, under Debian's Wine. Both are fetched on first use and kept in `.wine/`."""

from __future__ import annotations

import hashlib
import os
import platform
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from support import conda_forge
from support.debian import Program
from support.once import made_once

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / ".wine"
VERSION = "3.12"
REMEDY = "run the slow tier on Debian for x86-64"


@dataclass(frozen=True)
class WindowsPython:
    """The command and environment of an interpreter that imports Rota from this checkout."""

    command: tuple[Path, ...]
    environment: dict[str, str]


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


@contextmanager
def windows_python(prefix: Path) -> Iterator[WindowsPython]:
    """Set up a Windows in the folder `prefix`, and end all its processes afterwards."""
    wine = _wine()
    python = conda_forge.installed(FOLDER / f"python-{VERSION}", f"python {VERSION}.*", REMEDY, "win-64")
    (python / "DLLs" / "_wmi.pyd").unlink(missing_ok=True)  # `platform` would call a function that Wine lacks
    loader, server = wine / "usr/lib/wine/wine64", wine / "usr/lib/wine/wineserver64"
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "ROTA_", "WINE"))} | {
        "LD_LIBRARY_PATH": ":".join(map(str, wine.glob("**/lib/*-linux-gnu"))),
        "WINELOADER": str(loader),
        "WINESERVER": str(server),
        "WINEPREFIX": str(prefix),
        "WINEDEBUG": "-all",
        "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe=",
        "WINEPATH": ";".join(map(windows_path, (python, python / "Library" / "bin"))),
        "PYTHONPATH": ";".join(map(windows_path, (ROOT / "src", _dependencies()))),
        "PYTHONPYCACHEPREFIX": windows_path(FOLDER / "bytecode"),
    }
    # Wine's services inherit the output of the first program, so it must not be a pipe that someone reads to its end.
    quiet = {"env": environment, "stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    prefix.mkdir(exist_ok=True)
    try:
        subprocess.run([server, "--persistent=120"], check=True, **quiet)
        subprocess.run([loader, "winecfg", "-v", "win10"], check=True, **quiet)
        yield WindowsPython((loader, python / "python.exe"), environment)
    finally:
        subprocess.run([server, "--kill"], check=False, **quiet)  # only the server of this prefix


def _wine() -> Path:
    return Program(
        name="Wine",
        folder=FOLDER,
        release=platform.freedesktop_os_release().get("VERSION_CODENAME", "stable"),
        suites=("{}", "{}-security"),
        present=Path("/var/lib/dpkg/status"),
        wanted=("install", "--download-only", "--reinstall", "--no-install-recommends", "--yes", "wine64", "libwine"),
        remedy=REMEDY,
    ).root()


def _dependencies() -> Path:
    """Return a folder with the Windows wheels of Rota's dependencies and of its stores' drivers."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    extras = project["optional-dependencies"]
    wanted = [*project["dependencies"], *extras["postgres"], *extras["redis"]]

    def install(work: Path) -> Path:
        uv = [sys.executable, "-m", "uv", "--system-certs", "pip", "install", "--python", sys.executable]
        target = ["--python-platform", "x86_64-pc-windows-msvc", "--python-version", VERSION, "--only-binary", ":all:"]
        subprocess.run([*uv, *target, "--target", work / "packages", *wanted], check=True)
        return work / "packages"

    return made_once(FOLDER / f"packages-{hashlib.sha256(repr(wanted).encode()).hexdigest()[:8]}", install)
