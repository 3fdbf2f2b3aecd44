"""The simulated channels pass the contract tests of channels, on virtual time."""

from collections import Counter
from contextlib import nullcontext
from functools import partial
from types import SimpleNamespace

import pytest

from rota import Rota
from rota.testing.contract import channel_helpers, wakeups
from rota.testing.contract.channels import Channels
from rota.testing.contract.limits.handover import Handovers
from rota.testing.contract.plain_claims import PlainClaims
from simulation.kernel import Event, Future, Kernel, Process, Wakeup
from simulation.servers import SERVERS


@pytest.fixture(params=SERVERS)
def store(request, monkeypatch):
    """A link to a simulated server. Like a real store's clone, its clone has connections of its own."""

    def connect():
        link = server.link("test", 60, lambda _link, _name, call, args: call(*args), Counter())
        link.clone = connect
        return link

    def submit(function, *args):
        future = Future(kernel)
        kernel.spawn(Process("sleeper"), lambda: future.set_result(function(*args)))
        return SimpleNamespace(result=lambda timeout: future.wait(timeout) and future.result())

    kernel = Kernel(0)
    monkeypatch.setattr(channel_helpers, "Wakeup", partial(Wakeup, kernel))
    monkeypatch.setattr(wakeups, "Wakeup", partial(Wakeup, kernel))
    monkeypatch.setattr(wakeups, "Event", partial(Event, kernel))
    monkeypatch.setattr(wakeups, "ThreadPoolExecutor", lambda *_, **__: nullcontext(SimpleNamespace(submit=submit)))
    with Rota("memory://", history=False) as app:
        server = SERVERS[request.param](kernel, app)
        with kernel.installed(), server.installed():
            yield connect()


class TestContract(Channels, wakeups.Wakeups, PlainClaims, Handovers):
    @pytest.fixture(autouse=True)
    def in_a_simulated_thread(self, request, store, monkeypatch):
        test = request.node.obj
        monkeypatch.setattr(request.node, "obj", lambda **arguments: store.kernel.run(partial(test, **arguments)))
