"""Stand-ins for the parts of a step's error that were not saved. Any value could send a replay down another branch."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NoReturn

from msgspec import Struct

from rota.codec.failures import is_reporting
from rota.model.control import Abandon, Halt
from rota.model.step_advice import mismatch, retry_from

_OPERATORS = "add sub mul truediv floordiv mod pow and or xor lshift rshift matmul divmod".split()  # noqa: SIM905
_USES = (  # noqa: SIM905
    "eq ne lt le gt ge hash bool len iter next reversed contains getitem setitem delitem call enter exit aiter await "
    "int float index round abs neg bytes fspath reduce_ex"
).split()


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
        problem, advice = f"the error of {step} {problem}", remedy + retry_from(self.step)
        reason = mismatch(problem, advice) if by_deploy else f"{problem}: {advice}"
        raise Halt(reason, Abandon(reason))


def unsaved(part: Part, attributes: dict[str, Any] | None = None, base: type = object) -> Any:
    """Return a stand-in that has these attributes. Any other use fails the job. A cause needs an exception as its `base`.

    The attributes `__str__`, `__repr__` and `__bool__` are what those methods return.
    """
    known = attributes or {}

    def attribute(_: object, name: str) -> Any:
        if name in known:
            return known[name]
        if name.startswith("__"):  # libraries probe for special methods
            raise AttributeError(name)
        return part.child(name).fail()

    members: dict[str, Any] = {f"__{name}__": part.fail for name in (*_USES, *_OPERATORS, *(f"r{each}" for each in _OPERATORS))}
    members |= {f"__{name}__": lambda *_: part.text() for name in ("str", "repr", "format")}
    members |= {"__getattr__": attribute, "__dict__": property(part.fail)}
    members["__class__"] = property(lambda self: type(self) if is_reporting() else part.fail())  # `isinstance` reads it
    members |= {name: _returning(known[name]) for name in ("__str__", "__repr__", "__bool__") if name in known}
    if "__str__" in known:
        members["__format__"] = lambda self, spec: format(str(self), spec)
    if base is not object:
        members |= {"args": property(part.fail), "__bool__": lambda _: True, "__hash__": object.__hash__}
    return type("Unsaved", (base,), members)()


def _returning(value: object) -> Callable[[object], object]:
    return lambda _: value
