"""An interpreter for each contender: a virtual environment with only the packages that it needs, made on first use."""

from __future__ import annotations

import hashlib
import os
import subprocess
import sys
from functools import cache
from pathlib import Path

from bench.contenders import ADAPTERS, ROOT, Contender

WORK = ROOT / ".bench"
"""Everything a run leaves behind but its results: environments, the server, databases, raw figures."""
# uv's bundled certificates miss a local authority that pip trusts.
UV = (sys.executable, "-m", "uv", "--system-certs")
METADATA = (ROOT / "pyproject.toml", ROOT / "src" / "rota" / "_utils" / "version.py")
"""An editable install keeps Rota's dependencies and version as it found them, so a change to these files renews it."""


class Unavailable(Exception):
    """A contender that cannot be measured here, and why."""


def programs(contender: Contender) -> Path:
    """The folder of the contender's programs, its `python` among them. Made if missing. Raises `Unavailable`."""
    _compile()
    return _make(contender.package, contender.needs)


def inherited_variables() -> dict[str, str]:
    """Return this process's environment variables, without those that configure Python or Rota."""
    return {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "ROTA_"))}


@cache
def _make(package: str, needs: tuple[str, ...]) -> Path:
    """The folder is named after `needs`, so an environment never has a package that only another one asked for."""
    wanted = "\n".join(needs)
    folder = WORK / "environments" / f"{package}-{hashlib.sha256(wanted.encode()).hexdigest()[:8]}"
    made = folder / "needs.txt"
    changed = max(path.stat().st_mtime for path in METADATA) if "--editable" in needs else 0
    if not made.exists() or made.stat().st_mtime < changed:
        subprocess.run([interpreter(), "-m", "venv", "--clear", "--without-pip", str(folder)], check=True)
        install = [*UV, "pip", "install", "--quiet", "--compile-bytecode", "--python", str(folder / "bin" / "python"), *needs]
        done = subprocess.run(install, capture_output=True, text=True)
        if done.returncode:
            raise Unavailable(f"{package} could not be installed: {' '.join(done.stderr.split())}")
        made.write_text(wanted)
    return folder / "bin"


@cache
def interpreter() -> str:
    """Return the Python of all contenders: 3.13 or newer, which Django 6 and mayu need. The tests use the same one."""
    locate = [sys.executable, "-m", "support.django_environments", "base"]
    found = subprocess.run(locate, cwd=ROOT / "tests", capture_output=True, text=True)
    if found.returncode:
        raise Unavailable(f"a newer Python is needed: {found.stderr.strip().splitlines()[-1]}")
    return found.stdout.strip()


@cache
def _compile() -> None:
    """Compile what runs from its source. Bytecode is specific to a version of Python, so the contenders' one does it."""
    command = [interpreter(), "-m", "compileall", "-q", str(ROOT / "src"), str(ADAPTERS)]
    subprocess.run(command, env=inherited_variables(), check=True)


@cache
def version(package: str, folder: Path) -> str:
    """The installed version of a package."""
    code = f"import importlib.metadata as m; print(m.version({package!r}))"
    found = subprocess.run([str(folder / "python"), "-c", code], env=inherited_variables(), capture_output=True, text=True)
    return found.stdout.strip() or "?"
