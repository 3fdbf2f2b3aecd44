"""Rota notices when a call of a step has changed or consumed its inputs."""

import asyncio
import io
import itertools
import random
import threading
from collections import defaultdict
from contextlib import contextmanager
from functools import partial, wraps
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from rota.execution.steps import snapshot
from rota.execution.steps.inputs import StepInputs
from rota.execution.steps.snapshot import Lasting


class Box:
    def __init__(self, value):
        self.value = value

    def load(self): ...


class Slotted:
    __slots__ = ("unset", "value")

    def __init__(self, value):
        self.value = value


class Rows(list): ...


def load(*rows, **options): ...


def wrapper_of(rows):
    return wraps(load)(lambda: rows)


@contextmanager
def decorated():
    yield


def noted(function, *args, **kwargs):
    inputs = StepInputs(function, args, kwargs)
    inputs.note_state(LASTING)
    return inputs


LASTING = Lasting(load)
CLIENT = Box(threading.Lock())
HOLDERS = {
    "attribute": Box,
    "slot": Slotted,
    "defaultdict": lambda rows: defaultdict(list, rows=rows),
    "method": lambda rows: Box(rows).load,
    "built-in method": lambda rows: rows.pop,
    "default": lambda rows: lambda rows=rows: None,
    "wrapper": wrapper_of,
}
CALLS = {
    "argument": lambda rows: (load, rows),
    "keyword of a partial": lambda rows: (partial(load, rows=rows),),
    "item": lambda rows: (load, [rows]),
    "value": lambda rows: (load, {"rows": rows}),
    "method": lambda rows: (Box(rows).load,),
    "closure": lambda rows: (lambda: rows,),
    "default": lambda rows: (lambda rows=rows: None,),
}


def test_a_partial_counts_with_its_arguments_and_keywords():
    digest = noted(partial(load, 1, page=2, size=0), 3, size=4).arguments.digest
    assert digest == noted(load, 1, 3, page=2, size=4).arguments.digest
    assert digest != noted(load, 1, 3, size=4).arguments.digest


@pytest.mark.parametrize("holder", HOLDERS)
def test_a_change_is_found_at_any_depth(holder):
    rows = [1]
    inputs = noted(Box([HOLDERS[holder](rows)]).load)
    assert (inputs.are_fresh(LASTING), inputs.seem_untouched(LASTING)) == (True, True)
    rows[0] = 2
    assert (inputs.are_fresh(LASTING), inputs.seem_untouched(LASTING)) == (False, False)


@pytest.mark.parametrize("seed", range(8))
def test_a_change_is_found_in_a_slot_of_any_base_class(seed):
    rng, kind, names = random.Random(seed), object, []
    for level in range(rng.randint(2, 4)):
        slots = [f"slot_{level}_{number}" for number in range(rng.randint(0 if level else 1, 2))]
        has_dict = level > 0 and rng.random() < 0.3
        kind = type(f"Level{level}", (kind,), {} if has_dict else {"__slots__": slots})
        names += slots
    value = kind()
    for name in names:
        setattr(value, name, [1])
    for name in names:
        inputs = noted(load, value)
        assert (inputs.are_fresh(LASTING), inputs.seem_untouched(LASTING)) == (True, True), name
        getattr(value, name)[0] = 2
        assert (inputs.are_fresh(LASTING), inputs.seem_untouched(LASTING)) == (False, False), name


def test_an_attribute_that_is_reassigned_is_a_change():
    box = Box(1)
    inputs = noted(box.load)
    box.value = 2
    assert (inputs.are_fresh(LASTING), inputs.seem_untouched(LASTING)) == (False, False)


@pytest.mark.parametrize("call", CALLS)
def test_an_iterator_or_a_container_that_has_shrunk_is_used(call):
    assert noted(*CALLS[call](iter([1]))).are_used()
    rows = [1]
    inputs = noted(*CALLS[call](rows))
    assert (inputs.are_used(), inputs.have_only_grown()) == (False, False)
    rows.append(2)
    assert inputs.have_only_grown()
    rows.clear()
    assert (inputs.are_used(), inputs.have_only_grown()) == (True, False)


def test_a_file_for_writing_and_an_endless_iterator_cannot_be_used_up():
    values = [io.BytesIO(), io.BufferedWriter(io.BytesIO()), itertools.count(), MagicMock()]
    assert [noted(load, each).are_used() for each in values] == [True, False, False, False]


def test_an_iterator_counts_beside_a_growing_list_and_deep_in_an_input():
    rows = []
    inputs = noted(load, rows, iter([1]))
    rows.append(1)
    assert not inputs.have_only_grown()
    assert not noted(load, Box(Box(iter([1])))).seem_untouched(LASTING)


def test_an_input_that_is_unreadable_or_too_large_is_not_fresh(monkeypatch):
    monkeypatch.setattr(snapshot, "_MAX_VALUES", 20)
    for value in (threading.Lock(), object(), Rows(), [0] * 21, dict.fromkeys(range(21)), [[0] * 10, [0] * 10]):
        assert not noted(load, Box(value)).are_fresh(LASTING)


def test_without_a_snapshot_only_plain_arguments_are_fresh():
    assert StepInputs(load, ([1, {"a": Path()}],), {}).are_fresh(LASTING)
    assert not StepInputs(load, ([Box(1)],), {}).are_fresh(LASTING)
    assert not StepInputs(load, (), {}).seem_untouched(LASTING)


def test_cycles_constants_and_global_clients_are_fresh():
    box = Box([Path(), asyncio.Semaphore(), CLIENT, CLIENT.load, int])
    box.value.append(box)
    assert noted(box.load).are_fresh(LASTING)


def test_a_wrapper_counts_its_own_attributes():
    wrapper = wrapper_of([1])
    wrapper.offset = 0
    inputs = noted(wrapper)
    assert inputs.are_fresh(LASTING)
    wrapper.offset = 1
    assert not inputs.are_fresh(LASTING)


def test_a_container_that_outlives_the_task_is_watched_too():
    rows = [[1]]
    lasting = Lasting(lambda: rows)
    closed_over = StepInputs(Box(rows).load, (), {})
    passed = StepInputs(load, (rows, 7), {})
    for inputs in (closed_over, passed):
        inputs.note_state(lasting)
    rows[0].append(2)
    assert not passed.seem_untouched(lasting)
    assert not passed.are_fresh(lasting)
    rows.append(3)
    assert not closed_over.seem_untouched(lasting)


def test_a_class_that_the_task_declares_may_hold_its_input():
    rows = iter([1])

    class Reader:
        def load(self):
            return list(rows)

    assert noted(Reader().load).are_used()
    assert not noted(load, Reader()).are_fresh(LASTING)


def test_no_code_of_an_input_runs():
    calls = []

    class Proxy:
        __dict__ = property(calls.append)

        def __call__(self): ...

        def readable(self):
            calls.append(self)

    inputs = noted(Proxy())
    assert (inputs.are_used(), calls) == (False, [])


def test_a_decorated_function_of_another_module_outlives_the_task():
    assert decorated in Lasting(wraps)
