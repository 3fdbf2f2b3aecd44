"""Servers that run as another user need no change to the folders around the checkout."""

import subprocess

import pytest

from support.system_user import USER, reachable


@pytest.mark.skipif(USER is None, reason="only root runs servers as another user")
def test_files_in_a_private_folder_are_copied_and_the_folder_stays_private(tmp_path):
    (home := tmp_path / "home").mkdir(0o700)
    (home / "bin").mkdir(0o700)
    (home / "bin" / "server").write_text("program")
    assert subprocess.check_output(["cat", reachable(home, "bin") / "bin" / "server"], user=USER, cwd="/") == b"program"
    assert home.stat().st_mode & 0o777 == 0o700
