"""A value that repeats its parts is refused before it has expanded."""

import io
import tracemalloc
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any

import pydantic
import pytest

from rota import PayloadTooLarge, Rota, current_job
from rota.codec import Signature, encode_untyped
from rota.codec.registry import REGISTERED, Registration
from rota.errors import ArgumentsError

LIMIT = 1_000
STOPPED_EARLY = "is over 1,000 bytes"
"""A value that was encoded whole is reported with its exact size."""


class Document(pydantic.BaseModel):
    content: Any


@dataclass
class Tree:
    branches: "list[Tree]"
    label: Path | str = ""


def doubled(wrap: Any = list) -> Any:
    """It is small enough to expand without harm if the check is broken."""
    value = wrap([])
    for _ in range(12):
        value = wrap([value, value])
    return value


def taking(kind: Any) -> Signature:
    def load(document): ...

    load.__annotations__ = {"document": kind}
    return Signature(load)


@pytest.mark.parametrize(
    ("kind", "make"),
    [
        (Any, doubled),
        (Iterable[Any] | Path | str, lambda: iter(doubled())),
        (Document, lambda: Document(content=doubled())),
        (Tree, lambda: doubled(Tree)),
    ],
    ids=["plain", "iterator in a union", "model", "recursive type"],
)
def test_an_argument_is_refused_before_it_expands(kind: Any, make: Any) -> None:
    with pytest.raises(PayloadTooLarge, match=STOPPED_EARLY):
        taking(kind).encode((make(),), {}, LIMIT)


def test_an_argument_of_a_named_task_is_refused_before_it_expands() -> None:
    with pytest.raises(PayloadTooLarge, match=f"this job {STOPPED_EARLY}"):
        encode_untyped((doubled(),), {}, LIMIT)


def test_a_result_and_a_steps_value_are_refused_before_they_expand() -> None:
    with Rota("memory://", max_payload=LIMIT) as app:
        returning = app.task(lambda: doubled(), name="returning", keep_result=True).enqueue()
        saving = app.task(lambda: current_job().step("load", lambda: doubled()), name="saving").enqueue()
        app.drain()
        assert [STOPPED_EARLY in job.refresh().row.reason for job in (returning, saving)] == [True, True]


def test_the_parts_of_a_registered_type_do_not_count(monkeypatch: pytest.MonkeyPatch) -> None:
    tree = doubled(Tree)
    monkeypatch.setitem(REGISTERED, Tree, Registration(lambda _: "oak", lambda _: tree))
    assert taking(list[Tree]).encode(([tree, tree],), {}, LIMIT) == '{"document":["oak","oak"]}'


def test_an_encoder_that_uses_its_value_up_is_called_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(REGISTERED, io.StringIO, Registration(io.StringIO.read, io.StringIO))
    assert "x" * 900 in encode_untyped((Tree([], io.StringIO("x" * 900)),), {}, LIMIT)


def test_an_encoder_may_return_the_same_dict_for_each_value(monkeypatch: pytest.MonkeyPatch) -> None:
    reused: dict[str, str] = {}
    monkeypatch.setitem(REGISTERED, io.StringIO, Registration(lambda file: reused.update(text=file.read()) or reused, dict))
    assert "first" in encode_untyped([Tree([], io.StringIO(text)) for text in ("first", "x" * 800)], {}, LIMIT)


@pytest.mark.parametrize("registered", [False, True])
def test_a_getter_that_uses_its_value_up_is_called_once(registered: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    class Upload(Tree):
        label = property(lambda self: self.file.read(), lambda self, text: setattr(self, "file", io.StringIO(text)))

    if registered:  # then the value is walked before it is encoded
        monkeypatch.setitem(REGISTERED, io.BytesIO, Registration(io.BytesIO.read, io.BytesIO))
    assert "x" * 90_000 in encode_untyped((Upload([], "x" * 90_000),), {}, 100_000)


def test_a_value_is_refused_before_it_expands_while_another_is_encoded() -> None:
    class Nested(Tree):
        label = property(lambda _: encode_untyped((doubled(),), {}, LIMIT), lambda *_: None)

    with pytest.raises(PayloadTooLarge, match=STOPPED_EARLY):
        encode_untyped((Nested([]),), {}, 1_000_000)


def test_errors_that_are_kept_hold_no_buffers() -> None:
    errors = []
    tracemalloc.start()
    try:
        for _ in range(5):
            with pytest.raises(ArgumentsError) as caught:
                encode_untyped(([object()],), {}, 2**24)
            errors.append(caught.value)
        assert tracemalloc.get_traced_memory()[0] < 2 * 2**25  # less than two buffers
    finally:
        tracemalloc.stop()


def test_a_limit_may_exceed_the_memory() -> None:
    assert encode_untyped(([1],), {}, 2**50) == '{"*":[[1]]}'


def test_the_parts_that_a_model_does_not_store_do_not_count() -> None:
    class Planted(pydantic.BaseModel):
        tree: Annotated[Any, pydantic.PlainSerializer(lambda _: "oak"), pydantic.BeforeValidator(lambda _: tree)]

    tree = doubled()
    assert taking(Planted).encode((Planted(tree="oak"),), {}, LIMIT) == '{"document":{"tree":"oak"}}'
