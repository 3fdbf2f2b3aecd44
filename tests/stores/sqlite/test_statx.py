"""statx and stat agree on a file's identity. Otherwise every write would silently pay for both."""

import sys

import pytest

from rota.stores.sqlite.files import file_id
from rota.stores.sqlite.statx import quiet_file_id


@pytest.mark.skipif(sys.platform != "linux", reason="statx is a Linux system call")
def test_statx_returns_the_device_and_inode_of_stat(tmp_path):
    assert quiet_file_id(__file__) == file_id(__file__)
    assert quiet_file_id(str(tmp_path / "missing")) is None
