"""A pydantic-ai agent, which creates its own asyncio tasks, calls step tools and waiting tools concurrently."""

import asyncio

import pytest

from rota import current_job

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("approvals", [("refund", "voucher"), ("voucher", "refund")], ids="-".join)
@pytest.mark.full(unless="^voucher")
def test_parallel_tools_beside_two_approvals_each_act_once(memory, approvals):
    from pydantic_ai import Agent  # slow to import, and the quick tier collects this file
    from pydantic_ai.messages import ModelResponse, TextPart, ToolCallPart
    from pydantic_ai.models.function import FunctionModel

    effects = []

    async def act(what: str, seconds: float = 0) -> str:
        effects.append(what)
        await asyncio.sleep(seconds)
        return f"{what} done"

    async def model(messages, _):
        await current_job().astep(f"turn {len(messages)}", act, f"turn {len(messages)}")
        if len(messages) > 1:
            return ModelResponse([TextPart(", ".join(part.content for part in messages[-1].parts))])
        calls = [("pay", "refund"), ("notify", "mail"), ("pay", "voucher"), ("notify", "text")]
        return ModelResponse([ToolCallPart(tool, {"what": what}, tool_call_id=what) for tool, what in calls])

    agent = Agent(FunctionModel(model))

    @agent.tool_plain
    async def notify(what: str) -> str:
        await current_job().astep(f"draft {what}", act, f"draft {what}", 0.1)
        return await current_job().astep(what, act, what, 0.05)

    @agent.tool_plain
    async def pay(what: str) -> str:
        approver = await current_job().areceive(f"approve {what}", str)
        return await current_job().astep(what, act, f"{what} by {approver}", 0.05)

    @memory.task(keep_result=True, strict_steps=True, max_attempts=1)
    async def support() -> str:
        return (await agent.run("My order is late.")).output

    job = support.enqueue()
    expected = ["turn 1", "draft mail", "draft text", "mail", "text"]
    memory.drain()
    for what in approvals:
        assert sorted(effects) == sorted(expected)
        assert not [step for step in job.steps() if step.kind == "warning"]
        job.signal(f"approve {what}", "ann")
        memory.drain()
        expected.append(f"{what} by ann")
    assert job.refresh().status == "succeeded", job.reason
    assert sorted(effects) == sorted([*expected, "turn 3"])
    assert job.result() == "refund by ann done, mail done, voucher by ann done, text done"
