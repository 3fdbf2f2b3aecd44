"""The exception classes of `TaskResult.errors` for failures in which the task raised nothing."""


class TaskCancelled(Exception):
    """The job was cancelled. Django has no such status, so its result is `FAILED`."""


class WorkerLost(Exception):
    """The job's worker or isolated process died, its lease was lost, or it runs at most once and a shutdown interrupted it."""


class UnknownTask(Exception):
    """No worker had imported the job's task."""
