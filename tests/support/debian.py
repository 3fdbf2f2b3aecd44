"""Programs of Debian for the tests, each in a folder of the project's own, so that nothing has to be installed.

A program that cannot be had raises: no test is ever skipped for want of one.
"""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from support.fetch_guard import require_slow
from support.once import made_once

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
STEP_TIMEOUT = 100
"""How many seconds each step may take: a test that waits for it has 120."""


@dataclass(frozen=True)
class Program:
    """Packages of Debian's that are unpacked below a folder when they are first asked for."""

    name: str
    folder: Path
    release: str
    wanted: Sequence[str]
    """What `apt-get` is told to download."""
    remedy: str
    """What to do where the packages cannot be had."""
    suites: Sequence[str] = ("{}",)
    """The suites to download from; `{}` stands for the release."""
    present: Path = Path(os.devnull)
    """The list of the packages that need not come along."""

    def root(self) -> Path:
        """The folder in which the packages' files are."""
        require_slow(self.name)
        return made_once(self.folder / self.release, self._fetch)

    def _fetch(self, work: Path) -> Path:
        if not (shutil.which("apt-get") and Path(KEYRING).exists()):
            raise RuntimeError(f"the tests need {self.name}, and this is no Debian to get it from: {self.remedy}")
        return self._unpacked(work)

    def _unpacked(self, work: Path) -> Path:
        """Do as `apt-get` does, beside the system's own packages and lists of packages."""
        for folder in ("state/lists/partial", "cache/archives/partial", "root"):
            (work / folder).mkdir(parents=True)
        (work / "status").write_bytes(self.present.read_bytes())
        (work / "sources").write_text(self._sources(work))
        apt_options = {
            "Dir::State": work / "state",
            "Dir::State::status": work / "status",
            "Dir::Cache": work / "cache",
            "Dir::Etc::sourcelist": work / "sources",
            "Dir::Etc::sourceparts": "/dev/null",
            "Acquire::Languages": "none",
            "Acquire::Retries": 3,
        }
        if os.geteuid() == 0:
            apt_options["APT::Sandbox::User"] = "root"
        apt = ["apt-get", "-qq", *(part for name, value in apt_options.items() for part in ("-o", f"{name}={value}"))]
        self._run([*apt, "update"], work)
        self._run([*apt, *self.wanted], work)
        for package in sorted([*work.glob("*.deb"), *work.glob("cache/archives/*.deb")]):
            self._run(["dpkg-deb", "-x", str(package), str(work / "root")], work)
        return work / "root"

    def _sources(self, work: Path) -> str:
        """Return a sources list for the wanted suites, on the mirrors that the system uses for its own release."""
        codename = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
        query = ["apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI) $(RELEASE)", "Component: main"]
        configured = [tuple(line.split()) for line in self._run(query, work).splitlines() if line]
        # Other vendors' repositories may use the codename as their suite too, but have no updates suite.
        configured.sort(key=lambda source: (source[0], f"{codename}-updates") not in configured)
        lines = []
        for suite in self.suites:
            security = suite.endswith("-security")
            own = f"{codename}-security" if security else codename
            mirror = next((uri for uri, release in configured if release == own), None)
            if mirror is not None:
                lines.append(f"deb [signed-by={KEYRING}] {mirror} {suite.format(self.release)} main\n")
            elif not security:
                raise self._lacking("apt-get", f"the system's apt sources have no suite {own!r}")
        return "".join(lines)

    def _run(self, command: Sequence[str], folder: Path) -> str:
        try:
            return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True, timeout=STEP_TIMEOUT).stdout
        except subprocess.TimeoutExpired:
            raise self._lacking(command[0], f"it took longer than {STEP_TIMEOUT} s") from None
        except subprocess.CalledProcessError as failed:
            raise self._lacking(command[0], failed.stderr.strip()) from None

    def _lacking(self, command: str, why: str) -> RuntimeError:
        return RuntimeError(f"the tests need {self.name}, which {command} could not get from Debian ({why}): {self.remedy}")
