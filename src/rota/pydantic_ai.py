"""Runs each model call and tool call of a Pydantic AI agent as a step. Requires the `pydantic-ai` extra."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any
from uuid import uuid4
from weakref import WeakKeyDictionary

from rota.codec.steps.arguments import StepArguments
from rota.errors import ConfigError, DriverMissing
from rota.execution.steps.run import nesting_remedy, running_step
from rota.model.control import Abandon, Halt, Suspend
from rota.rules.options import NAME_LIMIT, check_name
from rota.tasks.current_job import attempt_of, current_job, running_job

try:
    from pydantic_ai import PartDeltaEvent, PartStartEvent, RunContext, TextPart, TextPartDelta, UserPromptPart, durable_exec
    from pydantic_ai.models import Model
    from pydantic_ai.toolsets.function import FunctionToolsetTool
except ImportError as error:
    raise DriverMissing("the Pydantic AI integration needs pydantic-ai-slim: pip install 'rota[pydantic-ai]'") from error

__all__ = ["RotaDurability"]

_calling_tool: ContextVar[str] = ContextVar("rota_calling_tool", default="")
"""Names the running tool call, which keeps apart the agents that parallel tools run."""
_is_model_step: ContextVar[bool] = ContextVar("rota_is_model_step", default=False)
_names_by_runner: WeakKeyDictionary[object, _Names] = WeakKeyDictionary()


class RotaDurability(durable_exec.BaseDurabilityCapability[Any]):
    """A capability that saves an agent's model calls and tool calls as steps. Outside a job or inside a step it does nothing.

    `stream` names the job's stream for the model's text. With `None`, requests are not streamed. `model_steps` and `tool_steps`
    are arguments for `CurrentJob.using`. `name` replaces the agent's, and `models` registers further models for `run(model=…)`.
    """

    engine_spec = durable_exec.DurabilityEngineSpec(
        engine_name="Rota",
        durable_unit_noun="step",
        durable_container_noun="job",
        codec=durable_exec.JSON_CODEC,
        serialization_failure=lambda error: Abandon(f"a tool must return JSON data or a Pydantic model: {error}"),
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),  # their calls would not be steps
        control_flow_error_types=(Suspend, Halt),
        steps_identified_by_start_order=True,  # refuses `ctx.in_flight`, whose results arrive by timing
    )

    def __init__(
        self,
        *,
        stream: str | None = "text",
        model_steps: Mapping[str, Any] | None = None,
        tool_steps: Mapping[str, Any] | None = None,
        name: str | None = None,
        models: Mapping[str, Model] | None = None,
    ) -> None:
        super().__init__(name=name, models=models, event_stream_handler=None if stream is None else self._emit_text)
        self._stream = "" if stream is None else check_name("stream", stream)
        self._options = {"model": model_steps, "tool": tool_steps}
        if unknown := {*(model_steps or ()), *(tool_steps or ())} - {"max_attempts", "retry", "timeout"}:
            raise ConfigError(f"model_steps and tool_steps take max_attempts, retry and timeout, but not {min(unknown)!r}")

    @property
    def in_durable_context(self) -> bool:
        return running_job() is not None and running_step.get() is None and not self.in_durable_unit

    @property
    def has_wrap_run_event_stream(self) -> bool:
        return bool(self._stream) and self.in_durable_context

    def get_default_run_id(self) -> str | None:
        return _names().new_run_id() if self.in_durable_context else None

    def get_durable_operation_backend(self) -> _Backend:
        return _Backend(self.name, self._options)

    async def before_run(self, ctx: RunContext[Any]) -> None:
        await super().before_run(ctx)
        if self.in_durable_context:
            if getattr(attempt_of(current_job()), "ended", None) is not None:
                raise ConfigError("the job's attempt has ended: in a hook, use an agent without RotaDurability")
            # The step refuses a `run_id` that is used twice, and a replay with other prompts or `deps`.
            await current_job().astep(f"{_names().run(self.name, ctx)} start", _start, _prompts(ctx), ctx.deps)

    async def wrap_tool_execute(self, ctx: RunContext[Any], **call: Any) -> Any:
        token = _calling_tool.set(_names().position(self.name, ctx) if self.in_durable_context else "")
        try:
            return await super().wrap_tool_execute(ctx, **call)
        finally:
            _calling_tool.reset(token)

    async def _emit_text(self, _ctx: RunContext[Any], events: AsyncIterable[object]) -> None:
        async for event in events:
            match event:
                case PartStartEvent(part=TextPart(content=text)) | PartDeltaEvent(delta=TextPartDelta(content_delta=text)):
                    if text and _is_model_step.get():
                        await current_job().aemit(self._stream, text)


@dataclass
class _Backend(durable_exec.DurableOperationBackend[Any]):
    agent: str
    options: Mapping[str, Mapping[str, Any] | None]

    def bind(self, operation: durable_exec.DurableOperation[Any, Any, Any]) -> _Step:
        return _Step(operation, self.agent, self.options.get(operation.config_role))

    def config_for_tool(self, operation: object, *, tool: object, tool_name: str) -> Any:
        return {}

    def registrations(self) -> tuple[()]:
        return ()


@dataclass
class _Step:
    operation: durable_exec.DurableOperation[Any, Any, Any]
    agent: str
    options: Mapping[str, Any] | None

    async def __call__(self, params: Any, *, config: object = None) -> Any:
        operation, names, job = self.operation, _names(), current_job()
        if operation.config_role == "event":  # only the model's text is emitted, from the model's own step
            return None

        async def call() -> Any:
            remedy = nesting_remedy.set("declare the tool with durable=False" if operation.config_role == "tool" else "")
            try:
                with durable_exec.durable_unit_scope():
                    return operation.result_codec.dump(await operation.handler(params))
            finally:
                nesting_remedy.reset(remedy)

        position = names.position(self.agent, getattr(params, "ctx", None) or params.run_context)
        kind = f"{position} {_label(operation.operation_id)}"
        name = f"{kind} #{names.counts[kind] + 1}" if names.counts[kind] else kind
        if len(name) > NAME_LIMIT:  # some providers put a signature into a call's id
            name = f"{name[: NAME_LIMIT - 20]}… {_digest(name)}"
        token = _is_model_step.set(operation.config_role == "model")
        try:
            step = (job.using(**self.options) if self.options else job).astep(name, call)
            return operation.result_codec.load(await (asyncio.shield(step) if _calls_sync_tool(params) else step))
        finally:
            _is_model_step.reset(token)
            names.counts[kind] += 1  # only now, so that concurrent calls are refused instead of numbered by their timing


class _Names:
    """Names the agents' runs in one run of a task by their prompts. Only runs with the same prompts are numbered in order."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()
        self._runs: dict[str | None, str] = {}
        """By default run id, the name of the run, which is empty until its first use."""

    def new_run_id(self) -> str:
        run_id = str(uuid4())
        self._runs[run_id] = ""
        return run_id

    def position(self, agent: str, ctx: RunContext[Any]) -> str:
        tool = f" {ctx.tool_name} {ctx.tool_call_id}" if ctx.tool_call_id else ""
        return f"{self.run(agent, ctx)} {ctx.run_step}{tool}"

    def run(self, agent: str, ctx: RunContext[Any]) -> str:
        if ctx.run_id not in self._runs:
            return f"{agent}[{ctx.run_id}]"
        if not self._runs[ctx.run_id]:
            name = f"{agent}[{_digest(_calling_tool.get(), _prompts(ctx))}]"
            self.counts[name] += 1
            self._runs[ctx.run_id] = name if self.counts[name] == 1 else f"{name}#{self.counts[name]}"
        return self._runs[ctx.run_id]


def _names() -> _Names:
    return _names_by_runner.setdefault(current_job()._steps(), _Names())


async def _start(prompts: str, deps: object) -> None: ...


def _calls_sync_tool(params: object) -> bool:
    """A cancellation cannot stop such a tool's thread, so its step must go on to save the result."""
    return isinstance(tool := getattr(params, "tool", None), FunctionToolsetTool) and not tool.is_async


def _prompts(ctx: RunContext[Any]) -> str:
    earlier = [part.content for each in ctx.messages for part in each.parts if isinstance(part, UserPromptPart)]
    return _digest(*earlier, ctx.prompt)


def _digest(*values: object) -> str:
    return StepArguments(print, values, {}).digest.short[:12]


def _label(operation: durable_exec.DurableOperationId) -> str:
    match operation:
        case durable_exec.ModelRequestId():
            return "model"
        case durable_exec.ToolsetCallToolId():
            return "call"
    return durable_exec.JournalOperationNamer("").operation_name(operation).removeprefix("__")
