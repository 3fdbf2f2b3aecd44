"""Memory is measured where `/proc` hides parts of the system, as under systemd's `ProcSubset` and `ProtectProc`."""

import os
import subprocess
import sys

import psutil
import pytest

from rota._utils import memory
from rota._utils.usage import tree_usage

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has these options")


@pytest.fixture
def child():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        yield process


@pytest.fixture
def show(tmp_path, monkeypatch):
    """Give psutil a `/proc` that has only the processes that the test shows."""
    monkeypatch.setattr(psutil, "PROCFS_PATH", str(tmp_path))
    return lambda pid: (tmp_path / str(pid)).symlink_to(f"/proc/{pid}")


def test_a_worker_and_its_children_are_measured_without_the_rest_of_proc(child, show, monkeypatch):
    show(os.getpid())
    show(child.pid)
    assert memory.resident(os.getpid()) > 1_000_000
    assert tree_usage()[0] > 1_000_000
    monkeypatch.setattr(psutil.Process, "cpu_times", lambda process: (process.pid,))
    assert tree_usage()[1] == os.getpid() + child.pid


def test_a_memory_limit_that_cannot_be_checked_is_logged_once_unless_the_process_has_exited(child, show, caplog):
    show(os.getpid())
    assert memory.resident(child.pid) is memory.resident(child.pid) is None
    [warning] = caplog.messages
    assert f"process {child.pid} cannot be measured" in warning
    child.communicate()
    memory._warn_of_unmeasured.cache_clear()
    assert memory.resident(child.pid) is None
    assert caplog.messages == [warning]
