"""A secret is hidden at any position among a task's arguments, inside a value, or among the arguments of a key."""

import json
import random
from inspect import Parameter, Signature

import pytest

from rota import Limit
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import REDACTED, SECRET_WORDS, Redactor

PLAIN_NAMES = ["account", "region", "shop", "user", "zone"]
SECRET = "sesame"
POSITIONS = [(count, position) for count in range(1, 5) for position in range(count)]


def names_with_one_secret(rng, count, position):
    names = rng.sample(PLAIN_NAMES, count)
    names[position] = rng.choice(SECRET_WORDS)
    return names


def function_of(names):
    """Return a function with these parameters, which joins its arguments."""

    def join(*args, **kwargs):
        return " ".join(map(str, [*args, *sorted(kwargs.values())]))

    join.__signature__ = Signature([Parameter(name, Parameter.POSITIONAL_OR_KEYWORD) for name in names])
    return join


def held_job(app, key_names, **limit_options):
    """Return a job that a limit holds. The limit's key and the fairness key are made from these arguments."""
    key = function_of(key_names)
    task = app.task(function_of(key_names), name="call", fair=key, rate=Limit("1/h", key=key, **limit_options))
    _, held = task.enqueue_many([[SECRET] * len(key_names)] * 2)
    app.drain()
    assert SECRET in held.refresh().row.fair
    assert SECRET in str(held.explain())
    return held


@pytest.mark.parametrize(("count", "position"), POSITIONS)
def test_a_key_is_hidden_if_any_of_its_arguments_is_secret(app, count, position):
    held = held_job(app, names_with_one_secret(random.Random(f"{count} {position}"), count, position), name="partner")
    redactor = Redactor(app.tasks)
    assert JobSecrets(redactor, held.row).job().fair == REDACTED
    assert SECRET not in str(app._core.client.explain(held.id, redactor))


@pytest.mark.parametrize("position", range(3))
def test_without_the_tasks_code_a_limits_default_name_shows_that_its_key_is_secret(app, position):
    held = held_job(app, names_with_one_secret(random.Random(position), 3, position))
    assert SECRET not in str(app._core.client.explain(held.id, Redactor()))


def test_a_key_of_several_plain_arguments_is_shown(app):
    held = held_job(app, PLAIN_NAMES)
    redactor = Redactor(app.tasks)
    assert JobSecrets(redactor, held.row).job().fair == held.row.fair
    assert SECRET in str(app._core.client.explain(held.id, redactor))


def test_only_the_secret_is_hidden_at_any_position_and_depth_of_a_call(app):
    rng = random.Random(0)
    for number, (count, position) in enumerate(POSITIONS * 4):
        names = names_with_one_secret(rng, count, position)
        values = [SECRET if index == position else "visible" for index in range(count)]
        for _ in range(rng.randrange(3)):
            inner = dict(zip(names, values, strict=True))
            names = rng.sample(PLAIN_NAMES, count)
            values = ["visible"] * count
            values[rng.randrange(count)] = rng.choice([inner, [inner], ["visible", inner]])
        positional = rng.randint(0, count)
        task = app.task(function_of(names), name=f"call{number}")
        row = (
            task.enqueue(*values[:positional], **dict(zip(names[positional:], values[positional:], strict=True))).refresh().row
        )
        assert (
            json.loads(JobSecrets(Redactor(app.tasks), row).job().args)
            == json.loads(row.args.replace(SECRET, REDACTED))
            != json.loads(row.args)
        )
