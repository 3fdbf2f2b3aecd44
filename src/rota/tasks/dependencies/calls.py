"""Builds the job for a call whose arguments include the outputs of other jobs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from rota._utils.ids import new_id
from rota.codec import Signature, encode_untyped
from rota.codec.pending import encode_pending, split_payload
from rota.codec.values import brief
from rota.errors import ArgumentsError, ConfigError
from rota.model import NewJob
from rota.rules.limits import Declared
from rota.rules.options import Options, new_job
from rota.tasks.dependencies.outputs import Output, link_outputs, outputs_in
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.store_boundary import check_parents


def job_with_outputs(
    client: Enqueuer,
    task: str,
    call: tuple[Sequence[Any], Mapping[str, Any]],
    options: Options,
    signature: Signature | None = None,
    limits: Sequence[Declared] = (),
    is_item: bool = False,
) -> NewJob | None:
    """Return a job that waits for the outputs among its arguments, or `None` if there are none.

    Call it after ordinary encoding has failed, as it does for any output, so that other calls pay nothing for the search.
    """
    args, kwargs = call
    if not (found := outputs_in(args, kwargs)):
        return None
    if options.replace:
        raise ConfigError(f"a debounced job cannot wait for other jobs: omit replace=True, or pass {task} no output")
    check_parents(client, task, (pair for each in found.values() for pair in zip(each.ids, each.clients, strict=False)))
    for name in {name for output in found.values() for name in output.tasks}:
        if client.keeps_result(name) is False:
            raise ArgumentsError(
                f"{task} cannot receive the output of {name}, which keeps no result: declare that with "
                "@app.task(keep_result=True), or only wait for it with using(after=…)"
            )
    if signature is None:
        args, kwargs = _encode_untyped(args, kwargs, found, client.max_payload)
    else:
        args, kwargs, pending = signature.encode_each(args, kwargs, client.max_payload)
        _check_limit_keys(task, limits, pending, is_item)
    slots, links = link_outputs(outputs_in(args, kwargs))
    text = encode_pending(args, kwargs, slots, client.max_payload)
    job = new_job(new_id(), task, text, client.capture_context(text), options)
    return replace(job, after=(*links, *job.after))


def _encode_untyped(
    args: Sequence[Any], kwargs: Mapping[str, Any], found: Mapping[str | int, Output], limit: int
) -> tuple[Sequence[Any], Mapping[str, Any]]:
    known_args = tuple(None if index in found else value for index, value in enumerate(args))
    known_kwargs = {name: None if name in found else value for name, value in kwargs.items()}
    raw_args, raw_kwargs = split_payload(encode_untyped(known_args, known_kwargs, limit), lambda slot: None)
    return (
        [found.get(index, raw) for index, raw in enumerate(raw_args)],
        {name: found.get(name, raw) for name, raw in raw_kwargs.items()},
    )


def _check_limit_keys(task: str, limits: Iterable[Declared], pending: frozenset[str], is_item: bool) -> None:
    for limit in limits:
        for kind, function, names in (("key", limit.key, limit.key_arguments), ("cost", limit.cost, limit.cost_arguments)):
            if function is not None and (read := pending if names is None else pending & names):
                # A batch has no other parameter.
                instead = "enqueue the item from that job" if is_item else f"take the {kind} from another parameter"
                raise ArgumentsError(
                    f"{task}: {min(read)} cannot be a job's output, because the {kind} of the limit {limit.name} reads it: "
                    f"pass a value, or {instead}"
                )


def by_name(row: Mapping[str, Any]) -> dict[str, Any]:
    """Return a row as keyword arguments."""
    for name, value in row.items():
        if not isinstance(name, str):  # a `DictReader` puts the cells beyond its header under `None`
            raise ArgumentsError(f"{brief(value)} has the key {brief(name)}: each value needs a parameter's name")
    return dict(row)
