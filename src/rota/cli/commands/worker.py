"""`rota worker`: runs a worker, or a supervisor with several worker processes."""

from __future__ import annotations

import logging
import os
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from rota._utils.health import Health
from rota.app import Rota
from rota.cli.loader.find_app import second_import_warning
from rota.cli.loader.monkey_patching import refusing_late_patch
from rota.cli.loader.options import app_options, app_spec, host_loader, load_app, owns_process, prepare_worker
from rota.cli.output.log_setup import worker_logging
from rota.cli.params import comma_separated, duration, memory_size
from rota.cli.repeats import Repeatable
from rota.cli.startup_signals import unblock_signals
from rota.errors import ConfigError, RotaError
from rota.rules.queues.choice import DEFAULT_SLOTS, QueueChoice, choose_queues, choose_slots, read_queues
from rota.worker import Worker
from rota.worker.dispatch.limits.permit_keeper import keeps_permits
from rota.worker.shutdown import ensure_exit
from rota.worker.startup import declared_queues

if TYPE_CHECKING:  # they import multiprocessing and subprocess, which a plain worker does not need
    from rota.execution.isolation.fork_server import ForkServer
    from rota.worker.supervisor.pipe import SupervisorPipe

log = logging.getLogger("rota")


class Concurrency(Repeatable):
    """Collects `8` and `video=2` into `{None: 8, "video": 2}`. Django's settings may give a number or such a mapping."""

    def type_cast_value(self, ctx: click.Context, value: Any) -> dict[str | None, int]:
        slots: dict[str | None, int] = {}
        if isinstance(value, Mapping):
            slots.update(value)
        else:
            for entry in super().type_cast_value(ctx, [value] if isinstance(value, int | float) else value):
                queue, equals, number = entry.rpartition("=")
                if (key := queue.strip() if equals else None) in slots:
                    click.echo("rota: warning: --concurrency is repeated for the same slots; only the last is used", err=True)
                if "," in queue and any(part.rpartition("=")[2].strip().isdigit() for part in queue.split(",")[:-1]):
                    raise click.BadParameter(f"{entry!r} has several entries: repeat --concurrency for each", ctx, self)
                try:
                    slots[key] = int(number)
                except ValueError:
                    raise click.BadParameter(
                        f"{entry!r}: pass a number, or a queue and a number as in video=2", ctx, self
                    ) from None
        slots.setdefault(None, DEFAULT_SLOTS)
        try:
            choose_slots(slots, QueueChoice(None))
        except ConfigError as error:
            raise click.BadParameter(str(error), ctx, self) from None
        return slots


_SECTIONS = {
    "Everyday options": ("--app", "--queues", "--concurrency", "--processes", "--burst", "--reload", "--log-level", "--help"),
    "Jobs": ("--exclude-queues", "--prefetch", "--shutdown-timeout", "--lease", "--poll", "--poll-minimum"),
    "Processes": ("--max-jobs", "--max-memory", "--wedged-after", "--prestart", "--fork"),
    "Code": ("--app-dir", "--reload-dir"),
    "Monitoring": ("--name", "--log-format", "--health-port", "--health-host"),
}
"""The options under each heading of the help."""


class WorkerCommand(click.Command):
    """Groups its options in the help, and names `--app` if the app is passed as an argument."""

    allow_extra_args = True

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if (extra := super().parse_args(ctx, args)) and not ctx.resilient_parsing:
            ctx.fail(f"Got unexpected extra argument ({' '.join(extra)}). Name the app with --app, as in --app shop.tasks:app")
        return extra

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        records = {name: param.get_help_record(ctx) for param in self.get_params(ctx) for name in param.opts}
        for heading, names in _SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([record for name in names if (record := records.get(name))])


@click.command(cls=WorkerCommand)
@app_options
@click.option(
    "--queues",
    cls=Repeatable,
    metavar="A,B",
    help="Comma-separated queues to take jobs from. With weights, as in mail=3,reports=1, they take turns. Can be repeated. "
    "Default: all queues.",
)
@click.option("--exclude-queues", cls=Repeatable, metavar="A,B", help="Comma-separated queues to leave out. Can be repeated.")
@click.option(
    "--concurrency",
    cls=Concurrency,
    default=[str(DEFAULT_SLOTS)],
    metavar="N|QUEUE=N",
    help=f"Number of jobs run at once. Repeat it as QUEUE=N to run at most N from that queue. Default: {DEFAULT_SLOTS}.",
)
@click.option(
    "--prefetch",
    type=click.IntRange(min=0),
    metavar="N",
    help="Claim at most N jobs beyond the slots, which bounds what a crash repeats. Default: as many as keep the slots busy.",
)
@click.option(
    "--lease",
    type=duration,
    default="60s",
    show_default=True,
    help="Time without a heartbeat after which this worker's jobs are requeued. Heartbeats are sent three times per lease.",
)
@click.option("--poll", type=duration, default="5s", show_default=True, help="Maximum time between polls for new jobs.")
@click.option(
    "--poll-minimum",
    type=duration,
    default="50ms",
    show_default=True,
    help="Rate-limited tasks shorten --poll to their interval, but not below this.",
)
@click.option(
    "--shutdown-timeout",
    type=duration,
    default="30s",
    show_default=True,
    help="How long a graceful shutdown waits for running jobs before requeueing them.",
)
@click.option("--name", help="Worker name. Default: host and process id. Multiple processes are NAME-1, NAME-2, etc.")
@click.option(
    "--processes",
    type=click.IntRange(min=1, max=512),
    help=(
        "Run this many worker processes under a supervisor that restarts them. --concurrency applies to each. Default: one "
        "process, no supervisor."
    ),
)
@click.option(
    "--prestart",
    type=click.IntRange(min=0),
    default=0,
    metavar="N",
    help="Start N processes for isolated tasks before taking jobs, and keep that many running. Default: start them on demand.",
)
@click.option(
    "--fork",
    is_flag=True,
    help="On Linux, fork the processes for isolated tasks once the app is imported, so that they share its memory.",
)
@click.option(
    "--max-jobs", type=click.IntRange(min=1), metavar="N", help="Restart a worker or isolated process after about N jobs."
)
@click.option(
    "--max-memory",
    type=memory_size,
    metavar="SIZE",
    help="Restart a worker or isolated process whose memory exceeds SIZE, such as 512MB.",
)
@click.option(
    "--wedged-after",
    type=duration,
    metavar="DURATION",
    help="Kill and restart a worker process that is unresponsive for this long. Default: twice the lease.",
)
@click.option("--burst", is_flag=True, help="Exit when no job is running and none is due.")
@click.option(
    "--health-port",
    type=click.IntRange(min=1, max=65535),
    metavar="PORT",
    help="Serve this worker's liveness at /livez and its readiness at /readyz on this HTTP port.",
)
@click.option("--health-host", metavar="ADDRESS", help="The address for --health-port. Default: all interfaces.")
@click.option("--reload", is_flag=True, help="Restart when one of the app's Python files changes. For development.")
@click.option(
    "--reload-dir",
    "reload_dirs",
    cls=Repeatable,
    type=click.Path(exists=True, file_okay=False),
    metavar="DIRECTORY",
    help="With --reload, watch this directory instead of the app's package. Can be repeated.",
)
@click.option(
    "--log-level",
    type=click.Choice(["debug", "info", "warning", "error"], case_sensitive=False),
    default="info",
    show_default=True,
    help="Minimum level to log. If the app configures logging, it applies only to Rota's lines.",
)
@click.option(
    "--log-format",
    type=click.Choice(["text", "json"], case_sensitive=False),
    default="text",
    show_default=True,
    help="Plain text, or one JSON object per line. If given, it replaces the app's format on the console.",
)
@click.pass_context
def worker(
    ctx: click.Context,
    queues: tuple[str, ...],
    exclude_queues: tuple[str, ...],
    concurrency: Mapping[str | None, int],
    prefetch: int | None,
    lease: float,
    poll: float,
    poll_minimum: float,
    shutdown_timeout: float,
    name: str | None,
    processes: int | None,
    prestart: int,
    fork: bool,
    max_jobs: int | None,
    max_memory: int | None,
    wedged_after: float | None,
    burst: bool,
    health_port: int | None,
    health_host: str | None,
    reload: bool,
    reload_dirs: tuple[str, ...],
    log_level: str,
    log_format: str,
) -> None:
    """Start a worker that runs the app's jobs until SIGTERM or Ctrl+C.

    The first signal starts a graceful shutdown: the worker stops taking jobs and waits for the running ones. A second Ctrl+C,
    or a SIGTERM at least five seconds later, requeues them immediately, except that started at-most-once jobs fail. Requeued
    jobs do not use up an attempt. Logs go to stderr, unless the app configures logging.

    With --processes, --max-jobs, --max-memory, --wedged-after or --reload, this process becomes a supervisor that runs the
    workers as child processes. SIGHUP then starts a rolling restart, which loads new code.

    A supervisor exits with status 1 if it had to kill a worker at shutdown, and with the first worker's status if none could
    start.

    \b
    Examples:
      rota worker --app shop.tasks:app
      rota worker --app shop.tasks:app --queues mail,reports --concurrency 4
      rota worker --app shop.tasks:app --concurrency 8 --concurrency video=2
      rota worker --app src/shop/tasks.py --log-format json
      rota worker --app shop.tasks:app --processes 4 --max-jobs 10000 --max-memory 512MB
      rota worker --app shop.tasks:app --reload
      rota worker --app shop.tasks:app --burst
    """
    if burst and reload:
        raise click.UsageError("--burst exits when no job is due, but --reload waits for changes: use only one of them")
    if health_host is not None and health_port is None:
        raise click.UsageError("--health-host has no effect without --health-port: add a port")
    pipe = _supervisor_pipe()
    supervised = any(option is not None for option in (processes, max_jobs, max_memory, wedged_after)) or reload
    if pipe is not None or not supervised:
        unblock_signals()  # a supervisor unblocks them once its handlers are installed
    level, line_format = _if_chosen(ctx, "log_level", log_level), _if_chosen(ctx, "log_format", log_format)
    with worker_logging(level, line_format, None if pipe is None else pipe.label, keep=keeps_permits) as app_loaded:
        report_health = _serve_probes(ctx, health_host or "", health_port if pipe is None else None)
        if pipe is None and supervised:
            app_loaded()  # Django has configured logging already
            ctx.exit(
                supervise(
                    ctx,
                    processes=processes,
                    name=name,
                    lease=lease,
                    shutdown_timeout=shutdown_timeout,
                    wedged_after=wedged_after,
                    max_jobs=max_jobs,
                    max_memory=max_memory,
                    reload=reload,
                    reload_dirs=reload_dirs,
                    burst=burst,
                    report_health=report_health,
                )
            )
        with refusing_late_patch():
            app = load_app(ctx)
        app_loaded()
        prepare_worker(ctx, concurrency[None])
        if app.url.startswith("memory:"):
            log.warning("memory:// is private to this process: the worker will not see jobs enqueued by other processes")
        served, warnings = read_queues(comma_separated(queues), declared_queues(app))
        doubled = None if host_loader(ctx) else second_import_warning(app_spec(ctx)[0], app)
        for warning in filter(None, [*warnings, doubled]):
            log.warning("%s", warning)
        if ctx.get_parameter_source("concurrency") is ParameterSource.DEFAULT_MAP:  # Django's setting is for all workers
            choice = choose_queues(served if queues else None, comma_separated(exclude_queues))
            concurrency = {queue: slots for queue, slots in concurrency.items() if queue is None or choice.serves(queue)}
        instance = Worker(
            app,
            queues=served if queues else None,
            exclude_queues=comma_separated(exclude_queues),
            concurrency=concurrency,
            prefetch=prefetch,
            lease=lease,
            poll=poll,
            poll_minimum=poll_minimum,
            shutdown_timeout=shutdown_timeout,
            name=name if pipe is None else pipe.name,
            burst=burst,
            prestart=prestart,
        )
        instance._children.max_jobs, instance._children.max_memory = max_jobs, max_memory
        instance._children.fork_server = _fork_server(app) if fork else None
        report_health(instance.health)
        known = threading.enumerate()
        status = _run(instance, pipe)
        # A calling program goes on after a clean stop. After any other, a thread could block its exit or overlap a job's rerun.
        if pipe is not None or owns_process(ctx) or not instance._stopped_cleanly:
            ensure_exit(status, known, is_hung=instance._is_hung)
    ctx.exit(status)


def _fork_server(app: Rota) -> ForkServer | None:
    """Return a server that forks isolated processes, unless that is unsafe here."""
    from rota.execution.isolation import fork_server, native_threads
    from rota.execution.isolation.main import this_process

    threads = [each.name for each in threading.enumerate() if each is not threading.main_thread()]
    others = [name for name in threads if not name.startswith(("rota-", "supervisor-"))]
    if not fork_server.AVAILABLE or (others := others or native_threads.unsafe_to_fork()):
        why = f"importing the app has started threads ({', '.join(others)})" if others else "forking is safe only on Linux"
        log.warning("--fork is ignored, and isolated processes are spawned: %s", why)
        return None

    def prepare() -> None:
        logging.getLogger().handlers[:] = [each for each in logging.getLogger().handlers if not _is_rotas(each)]
        this_process.loader.app = app

    return fork_server.ForkServer(prepare)


def _is_rotas(handler: logging.Handler) -> bool:
    """Return whether this command installed the handler. An isolated process sends those lines to the worker."""
    return type(handler).__module__.startswith("rota.")


def _if_chosen(ctx: click.Context, name: str, value: str) -> str | None:
    """Return an option's value, or `None` if it is only the default."""
    return None if ctx.get_parameter_source(name) is ParameterSource.DEFAULT else value


def _serve_probes(ctx: click.Context, host: str, port: int | None) -> Callable[[Callable[[], Health]], None]:
    """Serve probes until the command ends, if there is a port. Return a function that sets the source of their health."""
    if port is None:
        return lambda _health: None
    from rota.worker.probes import ProbeServer

    server = ctx.with_resource(ProbeServer(host, port))
    return lambda health: setattr(server, "health", health)


def _supervisor_pipe() -> SupervisorPipe | None:
    """Return the pipe to this process's supervisor, if any. It is opened first, so that no stop request is missed."""
    if "ROTA_SUPERVISED" not in os.environ:
        return None
    from rota.worker.supervisor.pipe import SupervisorPipe

    return SupervisorPipe.inherited()


def _run(worker: Worker, pipe: SupervisorPipe | None) -> int:
    """Run the worker until it stops, reporting liveness to the supervisor or systemd if there is one."""
    if pipe is not None:
        worker.liveness = pipe
        pipe.report(worker.health, worker.burst)
        pipe.share_quiet(worker._set_quiet)
        worker._on_request = pipe.requested
        if pipe.supervisor is not None:
            from rota.worker.supervisor.requests import MissedRequests

            missed = MissedRequests(pipe, worker._obey)
            worker._supervised_by(pipe.supervisor)
            worker._joining, worker._on_request = missed.joining, missed.requested
        pipe.attach(worker, worker.expire_worker)
    elif "NOTIFY_SOCKET" in os.environ:
        from rota.worker.supervisor.systemd import Announcer, Notifier

        worker.liveness = Announcer(Notifier(), worker.health)
    try:
        return worker.run()
    except RotaError:
        if worker.trouble is None:
            raise
        return 1  # the cause is already logged


def supervise(
    ctx: click.Context,
    *,
    processes: int | None,
    name: str | None,
    lease: float,
    shutdown_timeout: float,
    wedged_after: float | None,
    max_jobs: int | None,
    max_memory: int | None,
    reload: bool,
    reload_dirs: Sequence[str],
    burst: bool = False,
    report_health: Callable[[Callable[[], Health]], None] = lambda _health: None,
) -> int:
    """Run the same command line in child processes until they exit, and return the exit status. Does not import the app."""
    from rota.worker.supervisor import Supervisor, SupervisorConfig
    from rota.worker.supervisor.rolling_restart import MEASURABLE

    spec, folder = app_spec(ctx) if host_loader(ctx) is None else ("", Path.cwd())
    if max_memory is not None and not MEASURABLE:
        raise click.UsageError("--max-memory is not available on Windows: use --max-jobs")
    silence = 2 * lease if wedged_after is None else wedged_after
    if silence < lease:
        raise click.UsageError(
            f"--wedged-after must not be shorter than --lease ({lease:g} s): a worker keeps its jobs until its lease expires"
        )
    config = SupervisorConfig(
        command=[sys.executable, *sys.orig_argv[1:]],
        processes=processes or 1,
        name=name,
        shutdown_timeout=shutdown_timeout,
        silence=silence,
        max_jobs=max_jobs,
        max_memory=max_memory,
        reload=_reload_paths(spec, folder, reload_dirs) if reload else (),
        burst=burst,
    )
    _fill_standard_streams()
    supervisor = Supervisor(config)
    report_health(supervisor.health)
    return supervisor.run()


def _fill_standard_streams() -> None:
    """Open the null device on closed standard streams, so that a worker's pipe does not reuse their descriptors."""
    while (number := os.open(os.devnull, os.O_RDWR)) <= 2:
        os.set_inheritable(number, True)
    os.close(number)


def _reload_paths(spec: str, folder: Path, directories: Sequence[str]) -> list[Path]:
    """Return the directories to watch: those given, or the one that contains the app's code."""
    if directories:
        return [Path(each).absolute() for each in directories]
    location = spec.strip().replace("\\", "/")
    if "/" in location or location.split(":")[0].endswith(".py"):
        directory = (folder / location.split(":")[0]).parent
        while all((each / "__init__.py").is_file() for each in (directory, directory.parent)):  # up to the top-level package
            directory = directory.parent
        return [directory if directory.is_dir() else folder]
    package = folder / location.split(":")[0].split(".")[0]
    return [package if package.is_dir() else folder]
