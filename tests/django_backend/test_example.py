"""`examples/django` works as its README describes."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

EXAMPLE = Path(__file__).parents[2] / "examples" / "django"
CLIENT = "from django.test import Client; client = Client(SERVER_NAME='localhost'); "


@pytest.mark.full
def test_a_worker_confirms_an_order_and_the_example_passes_its_test(tmp_path):
    project = shutil.copytree(EXAMPLE, tmp_path / "site", ignore=shutil.ignore_patterns("*.db*"))
    env = {name: value for name, value in os.environ.items() if name != "DJANGO_SETTINGS_MODULE"}

    def manage(*args):
        done = subprocess.run([sys.executable, "manage.py", *args], cwd=project, env=env, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout + done.stderr

    manage("migrate")
    manage("shell", "-c", CLIENT + "client.post('/', {'item': 'tea'})")
    manage("rota", "worker", "--burst")
    pages = manage("shell", "-c", CLIENT + "print(client.get('/').text, client.get('/rota', follow=True).redirect_chain)")
    assert "tea: confirmed" in pages
    assert "/admin/login/" in pages
    assert "Ran 1 test" in manage("test")
