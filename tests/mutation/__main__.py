"""The command behind `make mutate`."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
from argparse import ArgumentParser, Namespace
from collections import Counter
from contextlib import chdir, redirect_stdout
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest
from hypothesis import Phase, settings

from mutation.mutants import Mutant, mutants_of
from mutation.runner import Runner
from support import warm

ROOT = Path(__file__).parents[2]
WORKER_TESTS = ("simulation", "worker", "execution", "tasks")
NEARBY_TESTS = {
    "admin": ("admin", "dashboard", "cli", "http_api"),
    "http": ("http_api",),
    "stores": ("stores",),
    "rules": ("rules", "admin", "stores/test_contract.py", *WORKER_TESTS),
    "execution": WORKER_TESTS,
    "worker": WORKER_TESTS,
}
DEFAULT_FILES = (
    *("stores/**/[a-z]*.sql", "stores/redis/**/*.lua", "rules/**/*.py"),
    *("admin/**/*.py", "stores/**/*.py"),
    *(
        "execution/steps/*.py",
        "execution/attempt.py",
        "execution/perform.py",
        "execution/outcomes.py",
        "worker/dispatch/**/*.py",
        "worker/slots.py",
    ),
)
CAUGHT = ("killed", "hung")


def main() -> int:
    options = _options()
    options.report.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(prefix="rota-mutants-") as folder:
        scratch = Path(folder).resolve()
        for name in ("src", "tests", "examples", "docs"):
            shutil.copytree(ROOT / name, scratch / name, ignore=shutil.ignore_patterns("__pycache__"))
        shutil.copy(ROOT / "pyproject.toml", scratch)
        return _run(scratch, options)


def _options() -> Namespace:
    parser = ArgumentParser(prog="make mutate ARGS=", description="Report the planted bugs that the cheap tests miss.")
    parser.add_argument("files", nargs="*", default=DEFAULT_FILES, help="patterns under src/rota")
    parser.add_argument("--sample", type=int, help="run only this many mutants, chosen at random")
    parser.add_argument("--seed", type=int, default=0, help="the seed of the sample")
    parser.add_argument("--match", default="", help="run only the mutants whose description matches this regular expression")
    parser.add_argument("--tests", nargs="+", help="paths under tests/, in place of the nearby tests")
    parser.add_argument("-k", default="", help="select tests as pytest does")
    parser.add_argument("--budget", type=float, default=20, help="seconds of tests after which a mutant is undecided")
    parser.add_argument("--report", type=Path, default=ROOT / "build/mutants.jsonl", help="the file that verdicts are added to")
    parser.add_argument("--again", action="store_true", help="run only the mutants that the report has as not caught")
    parser.add_argument("--list", action="store_true", help="print the mutants and run nothing")
    return parser.parse_args()


def _chosen(package: Path, options: Namespace) -> list[Mutant]:
    found = (path for pattern in options.files for path in package.glob(pattern))
    files = (file for path in found for file in (path.rglob("*.py") if path.is_dir() else [path]))
    paths = sorted({file.relative_to(package).as_posix() for file in files if file.name != "schema.sql"})
    mutants = [mutant for path in paths for mutant in mutants_of(package, path)]
    chosen = [mutant for mutant in mutants if re.search(options.match, mutant.name)]
    if options.again:
        records = map(json.loads, options.report.read_text().splitlines())
        missed = {(record["path"], record["mutant"]): record["verdict"] not in CAUGHT for record in records}
        chosen = [mutant for mutant in chosen if missed.get((mutant.path, mutant.name))]
    if options.sample is not None and options.sample < len(chosen):
        chosen = [chosen[at] for at in sorted(Random(options.seed).sample(range(len(chosen)), options.sample))]
    print(f"{len(chosen)} of {len(mutants)} mutants in {len(paths)} files", flush=True)
    return chosen


def _run(scratch: Path, options: Namespace) -> int:
    package = scratch / "src/rota"
    verdicts = Counter[str]()
    mutants = _chosen(package, options)
    if options.list or not mutants:
        sys.stdout.writelines(f"{mutant.path}:{mutant.line} {mutant.name}\n" for mutant in mutants)
        return 0
    nearby = (test for mutant in mutants for test in NEARBY_TESTS.get(mutant.path.partition("/")[0], ("",)))
    tests = [f"tests/{test}" for test in options.tests or dict.fromkeys(nearby)]
    sys.path[:0] = [str(scratch / "src"), str(scratch / "tests")]
    os.environ["PYTHONPATH"] = str(scratch / "src")
    warm.is_enabled = False
    settings.register_profile("mutation", phases=[Phase.explicit, Phase.generate], database=None, derandomize=True)
    settings.load_profile("mutation")
    log = scratch / "pytest.log"
    with os.fdopen(os.dup(1), "w") as console, options.report.open("a") as records, log.open("w") as output:

        def report(mutant: Mutant, verdict: str, detail: str) -> None:
            verdicts[verdict] += 1
            record = {"path": mutant.path, "line": mutant.line, "mutant": mutant.name, "verdict": verdict, "detail": detail}
            print(json.dumps(record), file=records, flush=True)
            if verdict not in CAUGHT:
                print(f"{verdict} {mutant.path}:{mutant.line} {mutant.name} ({detail})", file=console, flush=True)

        runner = Runner(package, mutants, options.budget, report)
        selection = ["-m", "not slow", "--all-subjects", "-k", options.k, *tests]
        arguments = ["-q", "--tb=no", "--assert=plain", "--capture=sys", *selection]
        with chdir(scratch), redirect_stdout(output):
            pytest.main(arguments, plugins=[runner])
    if verdicts.total() < len(mutants):
        print(*(file.read_text()[-4000:] for file in scratch.glob("*.log")), sep="\n")
        return 2
    sys.stdout.writelines(f"ignored, because it fails without a mutant: {test}\n" for test in runner.unusable)
    print(", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common()))
    return int(any(verdict not in CAUGHT for verdict in verdicts))


if __name__ == "__main__":
    sys.exit(main())
