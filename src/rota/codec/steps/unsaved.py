"""Stand-ins for the parts of a step's error that were not saved. Any value could send a replay down another branch."""

from __future__ import annotations

from typing import Any, NoReturn

from msgspec import Struct

from rota.codec.failures import is_reporting
from rota.model.control import Abandon, Halt
from rota.model.step_advice import mismatch, retry_from


class Part(Struct, frozen=True):
    """Names a part of a step's saved error, such as `HTTPError.response`."""

    step: str
    path: str = ""

    def child(self, name: str) -> Part:
        return Part(self.step, f"{self.path}.{name}" if self.path else name)

    def fail(self, *_: object) -> NoReturn:
        """Fail the job, because the task uses this part. To Rota's own reports it is merely missing."""
        if is_reporting():
            raise AttributeError(f"{self.path} was not saved")
        remedy = "read that inside the step's function, and "
        self.halt(f"was saved without {self.path}, which the task uses", remedy, by_deploy=True)

    def text(self, shown: str | None = None) -> str:
        """Like `fail`, but return a text to Rota's own reports."""
        if not is_reporting():
            self.fail()
        return f"<{self.path}, which was not saved>" if shown is None else shown

    def halt(self, problem: str, remedy: str = "", *, by_deploy: bool = False) -> NoReturn:
        """Fail the job. With `by_deploy`, other code may replay the error, so the reason suggests that first."""
        step = f"the step {self.step!r}" if self.step else "a step"
        problem = f"the error of {step} {problem}"
        advice = remedy + retry_from(self.step)
        reason = mismatch(problem, advice) if by_deploy else f"{problem}: {advice}"
        raise Halt(reason, Abandon(reason))


def unsaved(part: Part, attributes: dict[str, Any] | None = None, base: type = object) -> Any:
    """Return a stand-in that has these attributes. Any other use fails the job. A cause needs an exception as its `base`.

    The attributes `__str__`, `__repr__` and `__bool__` are what those methods return.
    """
    known = attributes or {}
    fail: Any = part.fail

    # The class is local because a stand-in has no attribute of its own, which the task could read.
    class Unsaved(base):  # type: ignore[misc]
        __qualname__ = "Unsaved"

        def __getattr__(self, name: str) -> Any:
            if name in known:
                return known[name]
            if name.startswith("__"):  # libraries probe for special methods
                raise AttributeError(name)
            return part.child(name).fail()

        def __str__(self) -> Any:
            return known["__str__"] if "__str__" in known else part.text()

        def __repr__(self) -> Any:
            return known["__repr__"] if "__repr__" in known else part.text()

        def __format__(self, spec: str) -> str:
            return format(str(self), spec) if "__str__" in known else part.text()

        def __bool__(self) -> Any:
            if base is not object:
                return True
            return known["__bool__"] if "__bool__" in known else fail()

        __class__: Any = property(lambda self: type(self) if is_reporting() else fail())  # `isinstance` reads it
        __dict__: Any = property(fail)
        __eq__ = __ne__ = __lt__ = __le__ = __gt__ = __ge__ = __hash__ = fail
        __len__ = __iter__ = __next__ = __reversed__ = __contains__ = __getitem__ = __setitem__ = __delitem__ = fail
        __call__ = __enter__ = __exit__ = __aiter__ = __await__ = __bytes__ = __fspath__ = __reduce_ex__ = fail
        __int__ = __float__ = __index__ = __round__ = __abs__ = __neg__ = fail
        __add__ = __sub__ = __mul__ = __truediv__ = __floordiv__ = __mod__ = __pow__ = __matmul__ = __divmod__ = fail
        __radd__ = __rsub__ = __rmul__ = __rtruediv__ = __rfloordiv__ = __rmod__ = __rpow__ = __rmatmul__ = __rdivmod__ = fail
        __and__ = __or__ = __xor__ = __lshift__ = __rshift__ = fail
        __rand__ = __ror__ = __rxor__ = __rlshift__ = __rrshift__ = fail

        if base is not object:
            args = property(fail)
            __hash__ = object.__hash__

    return Unsaved()
