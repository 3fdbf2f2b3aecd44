"""Celery's own integration tests, unchanged, on a Rota worker.

`ROTA_CELERY_TESTS=all` runs `test_tasks.py` and `test_canvas.py` whole on each store, which takes over ten minutes for each.
"""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from celery_backend import environments
from support.redis_servers import HOST, serving
from support.stores import fresh_url, only_full

pytestmark = [pytest.mark.slow, pytest.mark.timeout(3600)]

WHOLE = os.environ.get("ROTA_CELERY_TESTS") == "all"
LEFT_OUT = {
    "test_send_task_without_ignore_result_": "reads the `successful_requests` of Celery's worker",
    "test_retry_preserves_ignore_result_": "reads the `successful_requests` of Celery's worker",
    "test_revoked_by_headers_simple_canvas": "clears the `revoked_stamps` of Celery's worker",
    "test_chord_header_id_duplicated": "needs RabbitMQ to drop a property that is not JSON; Celery expects it to fail on Redis",
}
"""The tests that cannot pass, by a part of their name."""
IN_PROCESS = (
    *("test_trace_log_arguments", "test_replaced_task_nesting_level_"),
    *("test_replaced_task_nesting_chain", "test_each_instance_receives", "test_disconnect_leaves_other_instance_connected"),
    *(
        "test_other_instance_receives_after_garbage_collection",
        "test_task_received_has_access_to_stamps",
        "linking_stamped_sig",
    ),
)
"""The tests that read the worker's log or receive its signals. They get a worker inside pytest's process."""
PART = (
    "test_tasks.py and (basic_task or ignore_result or expired or priority or reject or test_fail or properties) or test_chain"
)


@pytest.mark.parametrize("in_process", [only_full(False), True], ids=["prefork", "in process"])
@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"] if WHOLE else ["postgres"])
def test_celerys_integration_tests_pass(kind, in_process, request, tmp_path):
    shutil.copytree(environments.upstream_tests("5.7"), tmp_path, dirs_exist_ok=True)
    shutil.copytree(Path(__file__).parent / "upstream", tmp_path, dirs_exist_ok=True)
    others = f"not ({' or '.join([*LEFT_OUT, *IN_PROCESS])})" + ("" if WHOLE else f" and ({PART})")
    selected = " or ".join(IN_PROCESS) if in_process else others
    command = [
        environments.python("5.7"),
        "-m",
        "pytest",
        "-q",
        "--tb=short",
        "-p",
        "rota_worker",
        "-p",
        "celery.contrib.pytest",
    ]
    with serving(listen="tcp") as redis, fresh_url(kind, request, tmp_path) as url:
        servers = {"TEST_BROKER": f"rota+{url}", "TEST_BACKEND": redis.url(), "REDIS_HOST": HOST, "REDIS_PORT": str(redis.port)}
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("CELERY", "PYTEST"))}

        def run(*arguments):
            return subprocess.run(
                [*command, "t/integration/test_tasks.py", "t/integration/test_canvas.py", *arguments],
                cwd=tmp_path,
                env=inherited | servers | ({"IN_PROCESS": "1"} if in_process else {}),
                capture_output=True,
                text=True,
                check=False,
            )

        done = run("-k", selected)
        print(done.stdout)
        assert int(re.findall(r"(\d+) passed", done.stdout)[-1]) > (5 if in_process else 50)
        if done.returncode:  # they have fixed time limits, so Celery marks most of them as flaky
            done = run("-k", selected, "--last-failed")
    assert done.returncode == 0, done.stdout
