"""A distribution's PostgreSQL, which has the JIT compiler that the wheel's build lacks.

Uses the system's installation, or else unpacks Debian's packages into a folder of the project. Run as a script, it prints
the location as JSON for the benchmark.
"""

from __future__ import annotations

import json
import platform
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from support.debian import Program
from support.fetch_guard import require_slow

FOLDER = Path(__file__).parents[2] / ".postgres"
OLDEST = 15
"""The oldest major version that the test fixtures work with."""
REMEDY = f"install PostgreSQL {OLDEST} or newer with JIT support under /usr/lib/postgresql (`apt-get install postgresql`)"


@dataclass(frozen=True)
class Installation:
    """The folder of PostgreSQL's programs, and the folder of their shared libraries if the system lacks those."""

    bin: Path
    libraries: Path | None = None

    @property
    def environment(self) -> Mapping[str, str]:
        """The variables that its programs need."""
        return {} if self.libraries is None else {"LD_LIBRARY_PATH": str(self.libraries)}


def stock_installation(relocate: Callable[[Path], Path] = Path) -> Installation:
    """Return a PostgreSQL with JIT. Raises `RuntimeError` if there is none and it cannot be downloaded.

    `relocate` may replace the folder of a download with a copy.
    """
    require_slow("PostgreSQL with JIT")
    installed = _newest_with_jit(Path("/"))
    return _downloaded(relocate) if installed is None else Installation(installed)


def _downloaded(relocate: Callable[[Path], Path]) -> Installation:
    """Return the PostgreSQL of this Debian release, with the dependencies that are not installed."""
    try:
        system = platform.freedesktop_os_release()
    except OSError:
        system = {}
    if system.get("ID") != "debian" or "VERSION_CODENAME" not in system:
        raise RuntimeError(f"a PostgreSQL with JIT is needed, and this is no Debian release to download it for: {REMEDY}")
    root = Program(
        name="PostgreSQL with JIT",
        folder=FOLDER,
        release=system["VERSION_CODENAME"],
        suites=("{}", "{}-security"),
        present=Path("/var/lib/dpkg/status"),
        wanted=("install", "--download-only", "--no-install-recommends", "--yes", "postgresql"),
        remedy=REMEDY,
    ).root()
    root = relocate(root)
    programs = _newest_with_jit(root)
    if programs is None:
        raise RuntimeError(f"the packages in {root} contain no PostgreSQL with JIT: {REMEDY}")
    return Installation(programs, next(root.glob("usr/lib/*-linux-*"), None))


def _newest_with_jit(root: Path) -> Path | None:
    versions = [library.parents[1] for library in root.glob("usr/lib/postgresql/*/lib/llvmjit.so")]
    usable = [path for path in versions if path.name.isdigit() and int(path.name) >= OLDEST and (path / "bin/initdb").exists()]
    return max(usable, key=lambda path: int(path.name)) / "bin" if usable else None


if __name__ == "__main__":
    found = stock_installation()
    print(json.dumps({"bin": str(found.bin), "environment": found.environment}))
