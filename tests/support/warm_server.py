"""The fork server of `warm.py`: imports Rota once, and then runs each requested program in a fork."""

from __future__ import annotations

import gc
import io
import json
import os
import runpy
import socket
import sys
from importlib import import_module
from pathlib import Path
from types import ModuleType

PRELOADED = (
    *("rota.app.app", "rota.worker.worker", "rota.cli.group", "rota.cli.commands.worker", "rota.worker.supervisor"),
    *("rota.stores.sqlite.database", "rota.stores.postgres.store", "rota.stores.redis.store"),
)


def serve(client: socket.socket) -> list[str]:
    """Fork for each request. Return the command in the new process, once the client has become its parent."""
    client.send(b".")
    while streams := socket.recv_fds(client, 1, 3)[1]:
        command, environment, folder, new_session = json.loads(client.recv(1_000_000))
        adopted, announce = os.pipe()
        if (parent := os.fork()) == 0:
            if os.fork():
                os._exit(0)
            os.close(announce)
            os.read(adopted, 1)
            os.close(adopted)
            if new_session:
                os.setsid()
            client.send(str(os.getpid()).encode())
            use_streams(streams)
            os.chdir(folder)
            os.environ.clear()
            os.environ.update(environment)
            return command
        os.waitpid(parent, 0)
        client.send(b".")
        for descriptor in (*streams, adopted, announce):
            os.close(descriptor)
    sys.exit()


def use_streams(streams: list[int]) -> None:
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        os.dup2(streams[number], number)
        os.close(streams[number])
        old = getattr(sys, name)
        buffering = 0 if number and old.write_through else -1
        file = os.fdopen(number, "wb" if number else "rb", buffering, closefd=False)
        new = io.TextIOWrapper(file, old.encoding, old.errors, "\n", number == 2 or file.isatty(), old.write_through)
        setattr(sys, name, new)
        setattr(sys, f"__{name}__", new)


def run(command: list[str]) -> None:
    sys.orig_argv = command
    folders = [str(Path(folder).absolute()) for folder in os.environ.get("PYTHONPATH", "").split(os.pathsep) if folder]
    main = sys.modules["__main__"] = ModuleType("__main__")
    match command[1:]:
        case ["-m", module, *arguments]:
            sys.argv, sys.path[:0] = ["-m", *arguments], [str(Path.cwd()), *folders]
            runpy.run_module(module, run_name="__main__", alter_sys=True)
        case ["-c", code, *arguments]:
            sys.argv, sys.path[:0] = ["-c", *arguments], ["", *folders]
            exec(compile(code, "<string>", "exec", dont_inherit=True), vars(main))
        case [script, *arguments]:
            sys.argv, sys.path[:0] = [script, *arguments], [str(Path(script).resolve().parent), *folders]
            main.__file__ = str(Path(script).absolute())
            exec(compile(Path(script).read_bytes(), main.__file__, "exec", dont_inherit=True), vars(main))


if __name__ == "__main__":
    for preloaded in PRELOADED:
        import_module(preloaded)
    import_module("rota._utils.lazy_modules").load_lazy_modules()
    for name in ("rota.admin", "rota.execution.inline", "rota.execution.eager.jobs"):
        import_module(name)
    gc.freeze()  # or each fork would copy every page to collect its garbage
    with socket.socket(fileno=int(sys.argv[1])) as connection:
        requested = serve(connection)
    run(requested)
