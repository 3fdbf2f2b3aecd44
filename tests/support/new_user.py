"""Runs the README's commands as a new user does: without git history or root, in a path with a space, on another Python.

`python -m support.new_user 3.14` takes that Python from conda-forge, and the files of the last commit.
"""

from __future__ import annotations

import os
import pwd
import subprocess
import sys
from pathlib import Path

from support import conda_forge
from support.system_user import USER, temporary_folder

ROOT = Path(__file__).parents[2]


def main(version: str) -> int:
    home = temporary_folder()
    python = conda_forge.installed(home / "python", f"python {version}.*", "check the network") / "bin" / "python"
    project = home / "My Projects" / "rota"
    project.mkdir(parents=True)
    archive = subprocess.check_output(["git", "archive", "HEAD"], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=project, check=True)

    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "MAKE", "XDG_"))}
    environment["HOME"] = str(home)
    environment["PATH"] = os.pathsep.join([str(python.parent), os.defpath])
    identity = {}
    if USER is not None:
        subprocess.run(["chown", "-hR", USER, home], check=True)
        environment |= {"USER": USER, "LOGNAME": USER}
        identity = {"user": USER, "group": pwd.getpwnam(USER).pw_gid, "extra_groups": []}
    return subprocess.call(["make", "demo", "test"], cwd=project, env=environment, **identity)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
