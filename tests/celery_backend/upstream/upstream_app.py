"""The application that Celery's integration tests give their worker."""

import os

from celery.contrib.testing.app import TestApp
from t.integration.tasks import ClassBasedAutoRetryTask

config = {"broker_url": os.environ["TEST_BROKER"], "result_backend": os.environ["TEST_BACKEND"], "result_extended": True}
app = TestApp(config=config, enable_logging=True, set_as_current=True)
app.register_task(ClassBasedAutoRetryTask)
