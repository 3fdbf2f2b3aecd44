"""The benchmarks page and the README's table show the figures that were measured, and a run loses none of the others."""

from __future__ import annotations

from pathlib import Path

import pytest

from bench import costs, estimates, pages, report
from bench.contenders import ROOT
from bench.figures import NOT_MEASURED, Results, Samples
from bench.measures import DEFAULT, FOR_DEVELOPERS, NAMES
from bench.measures.mixed import overtakers
from bench.sections import SECTIONS

THROUGHPUT = {
    ("sqlite", "throughput", "rota"): [9_000, 8_000, 7_000],
    ("sqlite", "throughput", "huey"): [5_000, 5_000, 5_000],
    ("sqlite", "throughput", "slowq"): [500],
    ("sqlite", "a new figure", "rota"): [42],
}
LATENCY = {("sqlite", "latency call", name): [ms] for name, ms in (("rota", 2.0), ("huey", 50.0), ("slowq", 20.0))}
ORDINARY = {
    ("redis", "ordinary", "rota"): [6_000],
    ("redis", "ordinary", "mayu"): [8_000],
    ("redis", "ordinary untuned", "rota"): [2_500],
    ("sqlite", "ordinary untuned", "rota"): [2_700],
    ("redis", "ordinary stream handler", "rota"): [4_000],
    ("redis", "ordinary rota handler", "rota"): [9_000],
}


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "bench").mkdir()
    (tmp_path / "bench" / "RESULTS.md").write_text("")
    (tmp_path / "README.md").write_text(f"before\n{pages.START}\n{pages.END}\nafter\n")
    return tmp_path


def save(root: Path, name: str, samples: Samples, when: str = "2030-01-01", *troubles: str) -> str:
    """Save a section, and return the benchmarks page."""
    (section,) = (section for section in SECTIONS if name in section.names)
    results = Results(samples)
    facts = {"when": when, "machine": "2 cores", "versions": "rota 1.0"}
    pages.save(section, report.render_section(section, results, facts, list(troubles)), facts, root)
    return (root / "bench" / "RESULTS.md").read_text("utf-8").replace(report.TIMES, "x")


def readme_rows(root: Path) -> list[str]:
    lines = (root / "README.md").read_text("utf-8").replace(NOT_MEASURED, "-").splitlines()
    return [line for line in lines if line.startswith("|")][2:]


def test_a_section_shows_its_figures_ratios_and_failures(root: Path) -> None:
    page = save(root, "throughput", THROUGHPUT, "2030-01-01", "celery on redis, throughput: its worker exited\ntraceback")
    assert "| SQLite | **Rota** | 8,000 |\n| SQLite | huey | 5,000 (1.60x) |\n" in page
    assert "missed" not in page
    assert "| a new figure | 42 |" in page
    assert "- Not measured: celery on redis, throughput: its worker exited\n\n" in page
    assert "## Latency" not in page


def test_the_cost_of_a_feature_is_one_row_across_the_stores(root: Path) -> None:
    figures = {("postgres", "plain"): (30_000, 40), ("redis", "plain"): (45_000, 25), ("postgres", "transaction"): (800, 1_500)}
    samples = {
        (store, costs.figure(feature, unit), "rota"): [value]
        for (store, feature), pair in figures.items()
        for unit, value in zip(("rate", "cpu"), pair, strict=True)
    }
    page = save(root, "costs", samples).replace(NOT_MEASURED, "-")
    assert "| Feature | PostgreSQL: jobs per second | Redis: jobs per second | PostgreSQL: CPU time | Redis: CPU time |" in page
    assert (
        "| None | 30,000 | 45,000 | 40 µs | 25 µs |\n| The same insert in `@app.transaction` | 800 | - | 1,500 µs | - |\n\n"
        in page
    )


def test_a_target_is_a_ratio_to_the_best_other_library() -> None:
    table = report.targets_table(Results(THROUGHPUT)).replace(report.TIMES, "x")
    assert "| Throughput vs. the best other library | ≥ 2x | 1.6x, **missed** |" in table


def test_a_rate_misses_its_target_on_either_side() -> None:
    shares = {(store, "rate100", "rota"): [share] for store, share in (("postgres", 0.9), ("redis", 0.99), ("sqlite", 1.1))}
    assert "| 0.97 to 1.01 | 0.9, **missed** | 0.99, met | 1.1, **missed** |" in report.targets_table(Results(shares))


def test_a_partial_run_replaces_only_its_own_section_and_rows(root: Path) -> None:
    save(root, "latency", LATENCY, "2030-01-01")
    save(root, "throughput", {key: [1] for key in THROUGHPUT}, "2030-01-02")
    page = save(root, "throughput", THROUGHPUT, "2030-01-03")
    assert page.index("2030-01-03 on 2 cores") < page.index("## Throughput") < page.index("8,000") < page.index("## Latency")
    assert page.count("2 cores") == 1
    readme = (root / "README.md").read_text("utf-8")
    assert readme_rows(root) == [
        "| Empty jobs per second | SQLite | 8,000 | - | 5,000 (huey) |",
        "| Median latency | SQLite | 2.00 ms | - | 20.00 ms (slowq) |",
    ]
    assert readme.startswith("before\n")
    assert readme.endswith("\nafter\n")


def test_the_readme_has_celery_beside_the_best_other_library_of_a_store(root: Path) -> None:
    rates = {"rota": 3_000, "rota async": 4_000, "celery": 600, "dramatiq": 1_300, "huey": 900}
    save(root, "throughput", {("redis", "throughput", name): [rate] for name, rate in rates.items()})
    assert readme_rows(root) == ["| Empty jobs per second | Redis | 3,000 | 600 | 1,300 (dramatiq) |"]


def test_the_readme_has_jobs_with_steps_beside_dbos(root: Path) -> None:
    save(root, "steps", {("postgres", "steps queued five", name): [rate] for name, rate in (("rota", 150), ("dbos", 200))})
    assert readme_rows(root) == ["| Five-step jobs per second | PostgreSQL | 150 | - | 200 (DBOS) |"]
    assert "Rota is behind in five-step jobs (PostgreSQL)." in (root / "README.md").read_text("utf-8")


def test_the_readme_shows_the_published_figures() -> None:
    block = pages.headline((ROOT / "bench" / "RESULTS.md").read_text("utf-8"))
    assert f"{pages.START}\n{block}\n{pages.END}" in (ROOT / "README.md").read_text("utf-8")


def test_the_untuned_job_is_compared_with_no_other_library(root: Path) -> None:
    page = save(root, "ordinary", ORDINARY)
    assert "| Store | Library | Same work, tuned: jobs per second |" in page
    assert "| Redis | **Rota** | 6,000 |\n| Redis | mayu | 8,000 (0.75x) |\n" in page
    assert "| Untuned, everything on: jobs per second | 2,500 | 2,700 |\n" in page
    assert "| Same work, `StreamHandler`: jobs per second | 4,000 |" in page
    assert "| Same work, Rota's handler: jobs per second | 9,000 |" in page


def test_the_readme_has_the_same_work_in_its_row_and_the_untuned_job_in_a_note(root: Path) -> None:
    save(root, "ordinary", ORDINARY)
    readme = (root / "README.md").read_text("utf-8")
    assert readme_rows(root) == ["| Ordinary jobs per second | Redis | 6,000 | - | 8,000 (mayu) |"]
    assert f"{pages.SAME_WORK} {pages.EVERYTHING_ON} 2,500 (Redis) and 2,700 (SQLite) per second.\n" in readme


def test_another_section_keeps_the_note_on_the_untuned_job(root: Path) -> None:
    save(root, "ordinary", ORDINARY)
    save(root, "latency", LATENCY)
    assert (root / "README.md").read_text("utf-8").count("2,500 (Redis) and 2,700 (SQLite) per second.") == 1


def test_the_readme_names_each_cell_in_which_rota_is_behind(root: Path) -> None:
    enqueues = {"postgres": (900, 1_100), "redis": (3_000, 3_000), "sqlite": (2_000, 6_000)}
    latencies = {"postgres": (9.0, 10.0), "redis": (2.4, 2.1)}
    for name, figure, pairs in (("throughput", "enqueue", enqueues), ("latency", "latency call", latencies)):
        samples = {
            (store, figure, library): [value]
            for store, pair in pairs.items()
            for library, value in zip(("rota", "huey"), pair, strict=True)
        }
        save(root, name, samples)
    readme = (root / "README.md").read_text("utf-8")
    assert "Rota is behind in enqueues (PostgreSQL, SQLite) and median latency (Redis)." in readme


@pytest.mark.parametrize(
    ("starts", "expected"),
    [
        pytest.param([0, 1, 2], set(), id="in order"),
        pytest.param([2, 0, 1, 3], {2}, id="one job passes two"),
        pytest.param([1, 2, 0, 3], {1, 2}, id="two jobs pass one"),
        pytest.param([0, 2, 3], {2, 3}, id="the passed job never starts"),
    ],
)
def test_a_job_overtakes_if_it_starts_while_an_earlier_one_waits(starts: list[int], expected: set[int]) -> None:
    assert overtakers(starts) == expected


def test_a_page_has_the_figures_of_one_machine(root: Path) -> None:
    page = root / "bench" / "RESULTS.md"
    page.write_text(save(root, "latency", LATENCY).replace("2 cores", "64 cores"), "utf-8")
    assert "## Latency" not in save(root, "throughput", THROUGHPUT)
    assert "latency" not in (root / "README.md").read_text("utf-8")


def test_capacity_follows_from_the_costs() -> None:
    costs = {"cpu single": 490, "cpu batched": 40, "cpu deleted": 10, "cpu idle": 200, "log single": 900, "log deleted": 100}
    figures = {f"server {key}": cost for key, cost in costs.items()} | {"connections idle": 3, "connections busy": 4}
    samples = {("postgres", key, "rota"): [cost] for key, cost in figures.items()}
    assert estimates.capacity(Results(samples), "postgres") == {}
    samples["postgres", "server bytes", "rota"] = [250]
    assert list(estimates.capacity(Results(samples), "postgres").values()) == [
        "1,000",
        "10,000",
        "500",
        "25",
        "2.2 GB",
        "8.6 GB",
        "12",
        "2",
        "10 GB",
    ]


def test_the_commands_of_the_sections_cover_every_measure_once() -> None:
    assert sorted(name for section in SECTIONS for name in section.names) == sorted(NAMES)
    assert set(FOR_DEVELOPERS) < set(NAMES)


def test_the_default_run_measures_whole_sections() -> None:
    assert {name for section in SECTIONS if set(section.names) & set(DEFAULT) for name in section.names} == set(DEFAULT)
