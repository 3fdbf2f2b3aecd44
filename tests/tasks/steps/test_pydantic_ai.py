"""`RotaDurability` saves an agent's model calls and tool calls as steps whose names do not depend on timing."""

import asyncio
import threading
from collections import Counter

import pytest

from rota import ConfigError, current_job
from rota.testing import fake_job

slow = pytest.mark.slow


def make_agent(calls=(), *, asked=None, fail=0, name="bot", capabilities=(), **options):
    """Return an agent whose model makes these tool calls, and then answers with the prompt and the tools' results."""
    # The import takes seconds, and each test process collects this file.
    from pydantic_ai import Agent, ModelResponse, TextPart, ToolCallPart
    from pydantic_ai.models.function import DeltaToolCall, FunctionModel

    from rota.pydantic_ai import RotaDurability

    asked = [] if asked is None else asked

    def answer(messages):
        asked.append(prompt := messages[0].parts[-1].content)
        if calls and len(messages) == 1:
            return None
        return [prompt, *(f" {part.content}" for part in messages[-1].parts if len(messages) > 1)]

    async def whole(messages, _):
        words = answer(messages)
        return ModelResponse([TextPart("".join(words))] if words else [ToolCallPart(tool, {"x": x}) for tool, x in calls])

    async def streamed(messages, _):
        words = answer(messages)
        for word in words or [{n: DeltaToolCall(tool, f'{{"x": "{x}"}}') for n, (tool, x) in enumerate(calls)}]:
            yield word
            if len(asked) <= fail:
                raise ConnectionError("cut off")

    model = FunctionModel(whole, stream_function=streamed)
    return Agent(model, name=name, capabilities=[*capabilities, RotaDurability(**options)])


class Reordered:
    """Lets two coroutines pass in one order in the job's first attempt, and in the other order afterwards."""

    def __init__(self):
        self.passed = {}

    async def wait(self, who):
        event = self.passed.setdefault(current_job(), asyncio.Event())
        if (who == "a") == (current_job().attempt == 1):
            event.set()
        else:
            await event.wait()


def finish(app, job):
    app.drain()
    assert job.refresh().status == "succeeded", job.reason
    assert not [step for step in job.steps() if step.kind == "warning"]
    return job.result()


def fail_once(value):
    if current_job().attempt == 1:
        raise ConnectionError
    return value


def test_an_agent_waits_for_an_approval_and_repeats_no_call_or_text(memory):
    asked, effects = [], []
    agent = make_agent([("look", "a"), ("pay", "b"), ("look", "c")], asked=asked)

    @agent.tool_plain
    def look(x: str) -> str:
        effects.append(x)
        return x.upper()

    @agent.tool_plain(durable=False)
    async def pay(x: str) -> str:
        return await current_job().areceive(f"approve {x}", str)

    @memory.task(keep_result=True, max_attempts=1)
    async def support() -> str:
        output = (await agent.run("hi")).output
        await current_job().areceive("close")
        return output

    job = support.enqueue()
    memory.drain()
    assert (asked, sorted(effects)) == (["hi"], ["a", "c"])
    job.signal("approve b", "ok")
    memory.drain()
    job.signal("close")
    assert finish(memory, job) == "hi A ok C"
    assert (asked, sorted(effects)) == (["hi", "hi"], ["a", "c"])
    assert [text for _, text in job.stream("text")] == ["hi", " A", " ok", " C"]


@slow
def test_parallel_calls_of_one_tool_keep_their_results_when_they_start_in_another_order(memory):
    from pydantic_ai.capabilities import Hooks

    order, hooks, effects = Reordered(), Hooks(), []

    @hooks.on.before_tool_execute
    async def delay(ctx, *, call, tool_def, args):
        await order.wait(args["x"])
        return args

    agent = make_agent([("look", "a"), ("look", "b")], capabilities=[hooks])

    @agent.tool_plain
    async def look(x: str) -> str:
        effects.append(x)
        return x.upper()

    @memory.task(keep_result=True, retry="0s")
    async def support() -> list[str]:
        result = await agent.run("hi")
        return fail_once([part.content for part in result.all_messages()[2].parts])

    assert finish(memory, support.enqueue()) == ["A", "B"]
    assert effects == ["a", "b"]


@slow
@pytest.mark.parametrize("differs", ["prompt", "agent", "run_id"])
def test_concurrent_runs_keep_their_answers_when_they_start_in_another_order(memory, differs):
    order = Reordered()
    agents = {who: make_agent([("user", "")], name=who if differs == "agent" else "bot") for who in "ab"}
    for who, agent in agents.items():
        agent.tool_plain(name="user")(lambda x, who=who: who)

    async def ask(who):
        await order.wait(who)
        result = await agents[who].run(who if differs == "prompt" else "hi", run_id=who if differs == "run_id" else None)
        return result.output[-1]

    @memory.task(keep_result=True, retry="0s")
    async def support() -> list[str]:
        return fail_once(await asyncio.gather(ask("a"), ask("b")))

    assert finish(memory, support.enqueue()) == ["a", "b"]


@slow
def test_concurrent_runs_may_have_the_same_prompt(memory):
    agent = make_agent([("user", "")])
    agent.tool(name="user")(lambda ctx, x: ctx.deps)

    @memory.task(keep_result=True, retry="0s")
    async def support() -> list[str]:
        results = await asyncio.gather(*(agent.run("hi", deps=who) for who in "abc"))
        return fail_once([each.output for each in results])

    assert finish(memory, support.enqueue()) == ["hi a", "hi b", "hi c"]


@slow
@pytest.mark.parametrize("is_sync", [False, True])
def test_a_repeated_prompt_is_a_new_run_also_after_continuing_as_new(memory, is_sync):
    numbers = iter(range(9))
    agent = make_agent([("count", "")])
    agent.tool_plain(name="count")(lambda x: next(numbers))

    def end(outputs):
        if len(fail_once(outputs)) == 2:
            current_job().continue_as_new(outputs)
        return outputs

    def in_thread(earlier: list[str]) -> list[str]:
        try:
            return end([*earlier, agent.run_sync("hi").output, agent.run_sync("hi").output])
        finally:
            asyncio.get_event_loop().close()  # `run_sync` leaves it open
            asyncio.set_event_loop(None)

    async def on_loop(earlier: list[str]) -> list[str]:
        return end([*earlier, (await agent.run("hi")).output, (await agent.run("hi")).output])

    support = memory.task(name="support", keep_result=True, retry="0s")(in_thread if is_sync else on_loop)
    assert finish(memory, support.enqueue([])) == ["hi 0", "hi 1", "hi 2", "hi 3"]


@slow
@pytest.mark.parametrize("durable", [True, False])
def test_parallel_tools_may_ask_another_agent_the_same(memory, durable):
    asked = []
    inner, agent = make_agent(asked=asked, name="inner"), make_agent([("ask", "a"), ("ask", "b")])

    @agent.tool_plain(durable=durable)
    async def ask(x: str) -> str:
        return (await inner.run("in")).output + x

    @memory.task(keep_result=True, retry="0s")
    async def support() -> str:
        return fail_once((await agent.run("hi")).output)

    job = support.enqueue()
    assert finish(memory, job) == "hi ina inb"
    assert asked == ["in", "in"]
    assert sum(step.name.startswith("inner") for step in job.steps()) == (0 if durable else 4)
    assert [text for _, text in job.stream("text")].count("in") == (0 if durable else 2)


@slow
def test_steps_have_their_own_retries_and_a_model_retry_is_replayed(memory):
    from pydantic_ai import ModelRetry

    options, tries = {"max_attempts": 2, "retry": 0}, Counter()
    agent = make_agent([("look", "flaky"), ("look", "wrong")], fail=1, model_steps=options, tool_steps=options)

    @agent.tool_plain
    async def look(x: str) -> str:
        tries[x] += 1
        if x == "wrong":
            raise ModelRetry("again")
        if tries[x] == 1:
            raise ConnectionError
        return "found"

    @memory.task(keep_result=True, max_attempts=1)
    async def support() -> str:
        return (await agent.run("hi")).output

    assert finish(memory, support.enqueue()) == "hi found again"
    assert tries == {"flaky": 2, "wrong": 1}


@slow
def test_a_sync_tool_is_saved_when_a_parallel_tool_fails(memory):
    agent, effects = make_agent([("mail", "a"), ("look", "b")]), []
    has_begun, has_failed = threading.Event(), threading.Event()

    @agent.tool_plain
    def mail(x: str) -> str:
        has_begun.set()
        has_failed.wait()
        effects.append(x)
        return "sent"

    @agent.tool_plain
    async def look(x: str) -> str:
        await asyncio.to_thread(has_begun.wait)
        return fail_once("found")

    @memory.task(keep_result=True, retry="0s")
    async def support() -> str:
        try:
            return (await agent.run("hi")).output
        finally:
            has_failed.set()

    assert finish(memory, support.enqueue()) == "hi sent found"
    assert effects == ["a"]


@slow
@pytest.mark.parametrize("waits_in", ["before_run", "before_model_request", "retry"])
def test_an_agent_that_waits_has_no_busy_branch(memory, waits_in):
    from pydantic_ai.capabilities import Hooks

    async def wait(ctx, request=None):
        await current_job().areceive("go")
        return request

    hooks = Hooks() if waits_in == "retry" else Hooks(**{waits_in: wait})
    agent = make_agent(fail=1, capabilities=[hooks], model_steps={"max_attempts": 2, "retry": "1h"})

    @memory.task
    async def support() -> None:
        await agent.run("hi")

    job = support.enqueue()
    memory.drain()
    assert job.refresh().status == "scheduled"
    assert [step.kind for step in job.steps() if step.kind != "step"] == ["attempt" if waits_in == "retry" else "signal"]


@slow
def test_a_handler_of_deferred_calls_may_wait_for_the_approval(memory):
    from pydantic_ai.capabilities import HandleDeferredToolCalls

    async def ask(ctx, requests):
        return requests.build_results(approve_all=await current_job().areceive("approve", bool))

    agent = make_agent([("pay", "a")], capabilities=[HandleDeferredToolCalls(ask)])
    agent.tool_plain(name="pay", requires_approval=True)(lambda x: "paid")

    @memory.task(keep_result=True)
    async def support() -> str:
        return (await agent.run("hi")).output

    job = support.enqueue()
    memory.drain()
    job.signal("approve", True)
    assert finish(memory, job) == "hi paid"


@slow
@pytest.mark.parametrize("options", [None, {"max_attempts": 2}])
def test_a_durable_tool_that_waits_is_refused_with_its_remedy(memory, options):
    agent = make_agent([("pay", "a")], tool_steps=options)
    agent.tool_plain(name="pay")(lambda x: current_job().receive("approve"))

    @memory.task
    async def support() -> None:
        await agent.run("hi")

    job = support.enqueue()
    memory.drain()
    assert "declare the tool with durable=False" in job.refresh().reason


@slow
def test_a_replay_with_other_deps_fails(memory):
    agent = make_agent()

    @memory.task(retry="0s")
    async def support() -> None:
        fail_once(await agent.run("hi", deps=current_job().attempt))

    job = support.enqueue()
    memory.drain()
    assert job.refresh().status == "failed"
    assert "other arguments" in job.reason


@slow
def test_an_agent_runs_as_usual_outside_a_job_and_has_steps_in_a_fake_one():
    agent = make_agent(fail=1)  # only a streamed request fails
    assert asyncio.run(agent.run("hi")).output == "hi"
    with fake_job() as job:
        asyncio.run(agent.run("hi", run_id="one"))
    assert (list(job.steps), job.emitted) == (["bot[one] start", "bot[one] 1 model"], {"text": ["hi"]})


@slow
def test_an_agent_is_refused_in_a_failure_hook(memory):
    agent, errors = make_agent(), []

    @memory.on_failure
    async def explain(job, failure) -> None:
        errors.extend(await asyncio.gather(agent.run("why"), return_exceptions=True))

    @memory.task(max_attempts=1)
    def broken() -> None:
        raise ValueError

    broken.enqueue()
    memory.drain()
    assert "use an agent without RotaDurability" in str(errors[0])


@slow
def test_an_unknown_step_option_is_refused_at_once():
    with pytest.raises(ConfigError, match="not 'retries'"):
        make_agent(tool_steps={"retries": 3})
