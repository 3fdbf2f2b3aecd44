"""A part of Celery's own integration tests, unchanged, on a Rota worker. `make celery-suite` runs them all."""

import pytest

from celery_backend import suite
from support.stores import ready_url

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]

SIGNALS = (
    "test_replaced_task_nesting_level_ or test_replaced_task_nesting_chain "
    "or test_signal_bound_method_receivers or test_task_received_has_access_to_stamps or linking_stamped_sig"
)
"""Not `test_trace_log_arguments`, which gives the worker 10 ms to log after it has stored the result."""
TASKS = (
    "(test_tasks.py and (basic_task or ignore_result or expired or priority or reject or test_fail or properties) "
    "or test_chain) and not (test_send_task_without_ignore_result_ or test_retry_preserves_ignore_result_ "
    "or test_chord_header_id_duplicated)"
)


def test_celerys_integration_tests_pass(request, tmp_path):
    tests = suite.collect(["t/integration/test_tasks.py", "t/integration/test_canvas.py", "-k", f"({TASKS}) or {SIGNALS}"])
    with ready_url("postgres", request, tmp_path) as url:
        outcomes = list(suite.run((f"rota+{url}", "{valkey}"), tests, log := tmp_path / "log").values())
    assert "failed" not in outcomes, log.read_text()
    assert outcomes.count("passed") > 55
