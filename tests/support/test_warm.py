"""A forked program behaves like one in a new interpreter, except for its imports."""

import os
import signal
import subprocess
import sys

import pytest

from support import warm

PROGRAM = """
import atexit, os, sys
atexit.register(print, "exiting", file=sys.stderr)
print(__name__, sys.argv, sys.path[:2], os.getcwd(), os.getppid(), os.environ["WORD"], input())
sys.exit(3)
"""


@pytest.mark.parametrize("start", [["-m", "program"], ["-c", PROGRAM], ["program.py"]], ids=["module", "code", "script"])
def test_a_program_runs_as_in_a_new_interpreter(start, tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    environment = os.environ | {"WORD": "grüß", "PYTHONPATH": str(tmp_path / "more")}
    options = {"cwd": tmp_path, "env": environment, "input": "line", "capture_output": True, "text": True}
    forked, new = (vars(module.run([sys.executable, *start, "x"], **options)) for module in (warm, subprocess))
    assert (forked, new["returncode"]) == (new, 3)


@pytest.mark.parametrize("variables", [{}, {"TZ": "Pacific/Chatham"}], ids=["plain", "start-up variable"])
def test_a_program_is_forked_unless_it_needs_a_new_interpreter(variables):
    command = [sys.executable, "-c", "import signal, sys; print('rota' in sys.modules, flush=True); signal.pause()"]
    with warm.Popen(command, env=os.environ | variables, stdout=subprocess.PIPE, text=True) as process:
        is_forked = process.stdout.readline()
        process.kill()
    assert (is_forked, process.returncode) == (f"{warm.is_enabled and not variables}\n", -signal.SIGKILL)
