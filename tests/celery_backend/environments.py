"""Virtual environments with each supported Celery, made on first use and kept in `.celery/`.

Celery is not in Rota's own environment, whose other packages it would hold back.
"""

import hashlib
import subprocess
import sys
import tarfile
import tomllib
from pathlib import Path

from support.fetch_guard import require_slow
from support.once import made_once

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / ".celery"
VERSIONS = {"5.5": "5.5.3", "5.6": "5.6.3", "5.7": "5.7.0"}
QUICK = ("pytest", "celery-singleton", "sentry-sdk", "opentelemetry-sdk", "opentelemetry-instrumentation-celery>=0.50b0")
"""What the quick tier imports. All of `PACKAGES` take twice as long to install."""
PACKAGES = (
    *QUICK,
    *("rota[postgres]", "pytest-timeout", "pydantic", "django", "django-celery-beat", "django-celery-results", "sqlalchemy"),
    *("gevent", "psycopg-pool", "opentelemetry-exporter-otlp-proto-http"),
    *("cryptography", "psutil"),  # for Celery's own tests
)
MONITORS = ("rota[postgres]", "flower", "prometheus-exporter-celery")
"""These have an environment of their own: every `celery` command would import Flower, and the exporter pins old packages."""
UV = (sys.executable, "-m", "uv", "--system-certs")


def python(version: str, packages: tuple[str, ...] = PACKAGES) -> Path:
    """Return the interpreter of the environment with this minor version of Celery."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    inputs = (str(ROOT), packages, project["dependencies"], project["optional-dependencies"], project["entry-points"])
    digest = hashlib.sha256(repr(inputs).encode()).hexdigest()[:8]

    def make(work: Path) -> Path:
        _run(*UV, "venv", "--relocatable", "--python", sys.executable, work / "venv")
        install = (*UV, "pip", "install", "--python", work / "venv" / "bin" / "python")
        _run(*install, "--editable", f"{ROOT}[celery,redis]", f"celery=={VERSIONS[version]}", *packages)
        return work / "venv"

    return made_once(FOLDER / f"celery-{VERSIONS[version]}-{digest}", make) / "bin" / "python"


def upstream_tests(version: str) -> Path:
    """Return a folder with the package `t` and the pytest configuration from Celery's source archive."""
    require_slow("Celery's source archive")
    top = f"celery-{VERSIONS[version]}"

    def fetch(work: Path) -> Path:
        download = (sys.executable, "-m", "pip", "download", "--no-deps", "--no-binary", "celery")
        _run(*download, "--dest", work, f"celery=={VERSIONS[version]}")
        with tarfile.open(work / f"{top}.tar.gz") as source:
            wanted = [each for each in source if each.name.startswith((f"{top}/t/", f"{top}/pyproject.toml"))]
            source.extractall(work, wanted, filter="data")
        return work / top

    return made_once(FOLDER / f"tests-of-{top}", fetch)


def _run(*command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
