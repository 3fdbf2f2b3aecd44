"""What a single enqueue costs the client and the server, beside one bare write that is as durable."""

from __future__ import annotations

from bench.contenders import Contender
from bench.session import Measure, Session, is_rota, rate
from bench.usage import cpu_seconds, server_pid

CALLS = {"postgres": 5_000, "sqlite": 3_000, "redis": 15_000}


def act(session: Session, contender: Contender) -> None:
    calls = session.size(CALLS[contender.store], 500)
    for command in ("enqueue", "bare_write"):
        with session.run(contender) as run:
            server = server_pid(run.place)
            before = cpu_seconds(server) if server else 0
            answers = run.answers(command, calls)
            session.note(contender, f"{command} time", 1e6 / rate(answers))
            session.note(contender, f"{command} client", answers[0]["cpu"] / calls * 1e6)
            if server:
                session.note(contender, f"{command} server", (cpu_seconds(server) - before) / calls * 1e6)


MEASURE = Measure("enqueue-floor", act, is_rota)
