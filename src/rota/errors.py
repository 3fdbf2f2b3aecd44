"""The exceptions that Rota raises.

    RotaError
    ├── ConfigError            a setting, URL, option or declaration is invalid
    │   └── DriverMissing      a package that a store or mail needs is not installed
    ├── ArgumentsError         arguments do not match the task or cannot be serialized
    │   └── PayloadTooLarge    the serialized arguments exceed the size limit
    ├── StoreError             a store operation was rejected or failed
    │   ├── StoreUnavailable   the store is unreachable, full or locked
    │   │   └── StoreSealed    a transfer is in progress, or the jobs were transferred away
    │   └── SchemaMismatch     the schema is too old or too new for this version
    ├── NotSupported           the store, or eager mode, does not support the operation
    ├── JobNotFound            no job has this id
    ├── MoveRefused            the job's state does not allow the operation
    ├── LeaseLost              the attempt no longer owns the job
    ├── StepFailed             a replay did not cancel a step that an earlier run had cancelled
    ├── SoftTimeout            raised inside a task that has run for its soft timeout
    ├── WaitTimeout            the job did not finish in time
    └── ResultError            the result is not available
        ├── JobFailed          the job failed or was cancelled
        └── ResultNotKept      the job succeeded, but its result was not kept

`Retry`, `Abandon` and `Snooze` are not errors but control-flow exceptions that a task raises (`rota.model.control`).
"""


class RotaError(Exception):
    """The base class of Rota's errors."""


class ConfigError(RotaError, ValueError):
    """A setting, URL, option or declaration is invalid."""


class DriverMissing(ConfigError, ImportError):
    """A package that a store or mail needs is not installed. The message names the extra to install."""


class ArgumentsError(RotaError, TypeError):
    """Arguments do not match the task's signature, or would not survive serialization unchanged."""


class PayloadTooLarge(ArgumentsError):
    """The serialized arguments are larger than `max_payload`."""


class StoreError(RotaError):
    """A store operation was rejected or failed."""

    _unrecognized = False
    """Whether the server replied with an error that Rota does not know, and that may therefore pass."""


class StoreUnavailable(StoreError):
    """The store is unreachable, is full, or stayed locked for too long."""

    for_good = False
    """Whether the condition is permanent, so that retrying cannot help."""
    login_rejected = False
    """Whether the store rejected the user or the password."""
    _out_of_memory = False
    """Whether Redis refused the call at its memory limit, where it still accepts the other writes of running jobs."""


class StoreSealed(StoreUnavailable):
    """The store is read-only because of a transfer to or from it. `for_good` is true if its jobs were transferred away."""

    def __init__(self, message: str, for_good: bool = False) -> None:
        super().__init__(message)
        self.for_good = for_good


class SchemaMismatch(StoreError):
    """The store's schema version is incompatible with this version of Rota."""


class NotSupported(RotaError):
    """The store, or eager mode, does not support the operation."""


class JobNotFound(RotaError, LookupError):
    """No job has this id: it was never in this store, was deleted, or its retention period ended."""


class MoveRefused(RotaError):
    """The job's current state does not allow the operation."""


class LeaseLost(RotaError):
    """This attempt lost its lease, and another worker may have taken over the job. Roll back your transaction."""


class StepFailed(RotaError):
    """A replay raises this for an async step that an earlier run cancelled, if the task does not cancel it again."""


class SoftTimeout(RotaError):
    """Raised inside a task that has run for its `soft_timeout`. Catch it to clean up before the process is killed."""


class WaitTimeout(RotaError, TimeoutError):
    """The job did not finish, or the signal did not come, within the timeout."""


class ResultError(RotaError):
    """The job's result is not available."""


class JobFailed(ResultError):
    """The job failed or was cancelled. The message contains the reason."""


class ResultNotKept(ResultError):
    """The job succeeded, but its task does not keep results or the result could not be stored."""


class ResourceError(RotaError):
    """A resource failed to start, or is not available to the caller. The start-up hook's exception is the `__cause__`."""
