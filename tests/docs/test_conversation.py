"""The chat agent of the how-to keeps its promises. test_walkthroughs.py follows the page beside a real worker."""

import importlib
import re
import secrets
import sys
from types import SimpleNamespace

import pytest
from starlette.testclient import TestClient

from docs.reader import DOCS
from rota.testing import Clock, drain_through, fresh_store

PAGE = (DOCS / "how-to" / "conversation.md").read_text("utf-8")
FILES = {name: code for code, name in re.findall(r"(?s)```python\n(# (\w+)\.py\n.*?)```", PAGE)}
NO_RESULT = "No result. The tool may have run."


@pytest.fixture
def agent(tmp_path, monkeypatch):
    """The page's modules on a frozen clock, with a record of the calls to the model."""
    for name, code in FILES.items():
        (tmp_path / f"{name}.py").write_text(code)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("LINK_SECRET", secrets.token_urlsafe())
    others = {name: sys.modules.pop(name) for name in FILES if name in sys.modules}
    try:
        agent = SimpleNamespace(**{name: importlib.import_module(name) for name in FILES}, calls=[], errors=[])
    finally:
        for name in FILES:
            sys.modules.pop(name, None)
        sys.modules.update(others)
    clock, complete = Clock(), agent.model.complete

    async def recorded(prompt, messages, on_text):
        agent.calls.append(SimpleNamespace(prompt=prompt, at=clock.now))
        if agent.errors:
            raise agent.errors.pop()
        return await complete(prompt, messages, on_text)

    agent.model.complete = recorded
    agent.app, agent.browser = agent.tasks.app, TestClient(agent.web.web)
    with agent.app, fresh_store(agent.app, clock=clock):
        yield agent


def say(agent, id, text, chat="ada"):
    agent.browser.put(f"/chats/{chat}/messages/{id}", json=text).raise_for_status()
    drain_through(agent.app, seconds=1)


def transcript(agent):
    return [message["content"] for message in agent.browser.get("/chats/ada").json()["messages"]]


def test_the_page_stays_short():
    assert len(PAGE.split()) <= 1100


def test_turns_wait_in_order_for_an_approval_across_a_deploy(agent):
    for id, text in [(1, "refund"), (1, "refund"), (2, "thanks")]:
        say(agent, id, text)
    assert transcript(agent) == ["refund", "Noted: refund", NO_RESULT]
    agent.tasks.PROMPT, agent.tasks.NEEDS_APPROVAL = "Be brief.", set()
    [(_, text), (_, request)] = agent.web.unfinished("ada")[-1].stream("reply", follow=False)
    assert text == {"text": "Noted: refund"}
    agent.browser.post(request["approve"], json=True).raise_for_status()
    drain_through(agent.app, seconds=1)
    assert transcript(agent) == ["refund", "Noted: refund", "refunded", "Noted: refunded", "thanks", "Noted: thanks"]
    assert [call.prompt for call in agent.calls] == ["You run a shop.", "Be brief.", "Be brief."]


def test_stop_leaves_a_result_for_each_tool_call(agent):
    say(agent, 1, "refund")
    say(agent, 2, "hurry")
    agent.browser.post("/chats/ada/stop").raise_for_status()
    say(agent, 3, "hello")
    assert transcript(agent) == ["refund", "Noted: refund", NO_RESULT, "hello", "Noted: hello"]


def test_a_429_holds_other_conversations(agent):
    agent.errors.append(agent.model.RateLimited())
    say(agent, 1, "hello")
    say(agent, 1, "hello", chat="bo")
    drain_through(agent.app, seconds=20)
    refused, *later = agent.calls
    assert [(call.at - refused.at).total_seconds() >= 10 for call in later] == [True, True]
    assert transcript(agent) == ["hello", "Noted: hello"]


def test_a_repeated_save_adds_no_message(agent):
    for _ in range(2):
        agent.transcript.save("ada", {"key": {"content": "hello"}})
    assert transcript(agent) == ["hello"]
