"""The exception classes of `TaskResult.errors` for failures in which the task raised nothing."""


class TaskCancelled(Exception):
    """The job was cancelled. Django has no such status, so its result is `FAILED`."""


class WorkerLost(Exception):
    """The worker died or lost its lease while it ran the job, or the job's isolated process died."""


class UnknownTask(Exception):
    """No worker had imported the job's task."""
