"""Measure Rota and other task queues, and print the tables.

Each published section that is measured in full replaces its predecessor in bench/RESULTS.md or the capacity page.
The README's table is then written from bench/RESULTS.md.
The samples of every run are saved in .bench/. The exit status is 1 if something could not be measured.
"""

from __future__ import annotations

import argparse
import fcntl
import signal
import sqlite3
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from bench import pages, report
from bench.contenders import CONTENDERS, Contender
from bench.environments import WORK, programs, version
from bench.figures import Results
from bench.measures import DEFAULT, MEASURES, NAMES, PUBLISHED
from bench.sections import SECTIONS, Section
from bench.session import Measure, Session, say
from bench.stores import Stores
from bench.workers import Broken

TIME_LIMIT = 900
"""Seconds after which one measure of one contender counts as hung."""


def main() -> None:
    options = parse()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that workers and servers are stopped too
    stores = Stores()
    troubles: list[str] = []
    with alone():
        try:
            for section in SECTIONS:
                if set(section.names) & set(options.only):
                    try:
                        troubles += run_section(section, stores, options)
                    except Exception as error:  # the other sections still run
                        traceback.print_exc()
                        troubles.append(f"{section.title}: {error!r}")
        finally:
            stores.close()
    if troubles:
        sys.exit("\n".join(["Not measured:", *(f"- {trouble.splitlines()[0]}" for trouble in troubles)]))
    say("done")


@contextmanager
def alone() -> Iterator[None]:
    """Refuse to run during another run, which would distort both."""
    WORK.mkdir(exist_ok=True)
    with (WORK / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit("another benchmark is running in this checkout: wait for it to finish")
        yield


def run_section(section: Section, stores: Stores, options: argparse.Namespace) -> list[str]:
    """Measure a section and save it at once, so that a later failure or an interrupt cannot lose it. Return its failures."""
    session = Session(stores, options.quick)
    steps = [step for step in MEASURES if step.name in section.names]
    everyone = [contender for contender in CONTENDERS if any(step.includes(contender) for step in steps)]
    chosen = [
        contender for contender in everyone if options.store in (contender.store, "all") and contender.name in options.who
    ]
    contenders = [contender for contender in chosen if attempt(session, contender, "installation", install)]
    for store in dict.fromkeys(contender.store for contender in contenders):
        for step in steps:
            if step.name in options.only:
                measure(session, step, [contender for contender in contenders if contender.store == store], options.rounds)
    results = Results(session.samples)
    if not results.samples:
        return session.troubles
    facts = facts_of([c for c in contenders if c.name in results.contenders(c.store)], stores)
    facts["flags"] = "" if options.rounds == 3 else f" --rounds {options.rounds}"
    stamp = facts["when"].replace(" ", "-").replace(":", "")
    (WORK / f"samples-{stamp}-{section.names[0]}.json").write_text(report.raw(results, facts, session.troubles))
    text = report.render_section(section, results, facts, session.troubles)
    print(*filter(None, [text, report.targets_table(results)]), sep="\n\n", end="\n\n", flush=True)
    if options.quick or options.no_write or section.names[0] not in PUBLISHED:
        return session.troubles
    if chosen != everyone or not set(section.names) <= set(options.only):
        say(f"{section.title}: not saved; that takes --only {section.measures} without --store and --who")
    elif any(name == "rota" for _, _, name in results.samples):
        pages.save(section, text, facts)
    return session.troubles


def install(session: Session, contender: Contender) -> None:
    programs(contender)


def measure(session: Session, step: Measure, contenders: list[Contender], rounds: int) -> None:
    """Run a measure in rounds. The contenders take turns, in reverse order every other round, until they fail."""
    rounds = min(rounds, step.rounds or rounds)
    left = [contender for contender in contenders if step.includes(contender)]
    for number in range(3 * rounds if step.quick and not session.quick else rounds):
        turns = [contender for contender in left if step.quick or number < contender.rounds]
        for contender in turns if number % 2 == 0 else reversed(turns):
            if not attempt(session, contender, step.name, step.act):
                left.remove(contender)


def attempt(session: Session, contender: Contender, name: str, act: Callable[[Session, Contender], None]) -> bool:
    """Call `act` and return whether it succeeded. Any error or hang is recorded in the session."""

    def give_up(*_: object) -> None:
        raise Broken(f"no result after {TIME_LIMIT} s")

    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(TIME_LIMIT)
    try:
        act(session, contender)
    except Exception as error:
        session.trouble(contender, name, error if isinstance(error, Broken) else f"{type(error).__name__}: {error}")
        return False
    finally:
        signal.alarm(0)
    return True


def facts_of(contenders: list[Contender], stores: Stores) -> dict[str, str]:
    """Return the date, the machine, and the versions of the servers and libraries that were measured."""
    servers = {
        "postgres": lambda: f"PostgreSQL {stores.server_version}",
        "redis": lambda: stores.redis_version,
        "sqlite": lambda: f"SQLite {sqlite3.sqlite_version}",
    }
    versions = [servers[store]() for store in sorted({contender.store for contender in contenders})]
    versions += [f"{each.name.split()[0]} {version(each.package, programs(each))}" for each in contenders]
    versions += [f"Django {version('django', programs(contender))}" for contender in contenders if contender.django]
    return report.machine_facts() | {"versions": ", ".join(dict.fromkeys(versions))}


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench", description=__doc__)
    what = parser.add_mutually_exclusive_group()
    what.add_argument("--only", type=names_of(NAMES), default=DEFAULT, metavar="A,B", help="of " + ", ".join(NAMES))
    what.add_argument("--all", dest="only", action="store_const", const=NAMES, help="not just " + ", ".join(DEFAULT))
    what.add_argument("--published", dest="only", action="store_const", const=PUBLISHED, help="all that the manual shows")
    parser.add_argument("--store", choices=("postgres", "sqlite", "redis", "all"), default="all")
    everyone = tuple(dict.fromkeys(contender.name for contender in CONTENDERS))
    parser.add_argument("--who", type=names_of(everyone), default=everyone, metavar="A,B", help="of " + ", ".join(everyone))
    parser.add_argument("--rounds", type=int, help="at most this many: 3, or 1 with --quick")
    parser.add_argument("--quick", action="store_true", help="fewer jobs and one round: a smoke test that saves nothing")
    parser.add_argument("--no-write", action="store_true", help="leave RESULTS.md, the README and the capacity page unchanged")
    options = parser.parse_args()
    options.rounds = options.rounds or (1 if options.quick else 3)
    return options


def names_of(known: tuple[str, ...]) -> Callable[[str], tuple[str, ...]]:
    """Return an argument type that accepts some of the known names, separated by commas."""

    def some(text: str) -> tuple[str, ...]:
        names = tuple(text.split(","))
        if unknown := [name for name in names if name not in known]:
            raise argparse.ArgumentTypeError(f"unknown: {', '.join(unknown)}; known: {', '.join(known)}")
        return names

    return some


if __name__ == "__main__":
    main()
