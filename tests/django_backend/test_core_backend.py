"""The backend in a real project: results, signals, options, transactions, connections and the worker."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from django_backend.core_project import SITE, Project, database_of, wait_until
from rota import Rota

pytestmark = pytest.mark.all_stores

MAIL = {"EMAIL_BACKEND": "rota.mail.django.EmailBackend", "ROTA_MAILER": "shop.mail.mailer"}
ON_POSTGRES = pytest.mark.parametrize("shared_url", ["postgres"], indirect=True)


def sqlite(folder: Path, name: str = "site.db") -> dict[str, object]:
    return database_of(f"sqlite:///{folder / name}")


def test_a_store_in_the_projects_database_passes_the_scenarios(shared_url: str, tmp_path: Path) -> None:
    project = Project(tmp_path, database_of(shared_url), databases={"other": sqlite(tmp_path, "other.db")}, **MAIL)
    own = ["renamed_database"] if shared_url.startswith("sqlite") else ["postgres_urls", "drain_keeps_the_callers_transaction"]
    common = ["transactions", "results", "failures", "signals", "options", "times", "plain_tasks_and_mail", "connections"]
    own += ["stored_schedules", "signals_follow_the_transaction", "posts_to_a_key"]
    own += ["changes_follow_the_transaction", "the_transaction_reads_its_changes", "habits_from_celery"]
    own += ["ended_jobs_are_freed_at_once", "started_receivers_may_query"]
    own += ["few_shapes_of_calls_are_checked"]
    own += ["autocommit_off", "steps_follow_a_transaction_without_autocommit", "overrides_follow_the_transaction"]
    output = project.scenario(
        *common, "first_attempt_reads_nothing", "unknown_task", "commands", "dependencies", "steps_follow_the_transaction", *own
    )
    assert output.count("Migrated Rota's tables") == 1
    with Rota(shared_url) as app:
        assert app.store_exists()


@pytest.mark.parametrize("store_url", ["redis"], indirect=True)
def test_another_store_gets_jobs_on_commit(store_url: str, tmp_path: Path) -> None:
    project = Project(tmp_path, sqlite(tmp_path), {"url": store_url}, databases={"other": sqlite(tmp_path, "other.db")})
    output = project.scenario(
        "transactions",
        "results",
        "failures",
        "unknown_task",
        "drain_keeps_the_callers_transaction",
        "dependencies",
        "steps_follow_the_transaction",
        "stored_schedules",
        "signals_follow_the_transaction",
        "posts_to_a_key",
        "changes_follow_the_transaction",
        "overrides_follow_the_transaction",
    )
    assert "Rota's tables" not in output


def test_the_settings_give_options_to_any_task(tmp_path: Path) -> None:
    entry = {"queue_name": "slow", "priority": 7, "name": "old.echo"}
    options = {"defaults": {"max_attempts": 2}, "tasks": {"shop.tasks.echo": entry}}
    Project(tmp_path, sqlite(tmp_path), options).scenario("options_from_the_settings")


@pytest.mark.slow
def test_every_process_has_the_whole_app(tmp_path: Path) -> None:
    site = Path(shutil.copytree(SITE, tmp_path / "site"))
    with (site / "shop" / "tasks.py").open("a") as tasks:
        tasks.write("\napp.on_enqueue(lambda call: print('hooked', call.task))\n")
    project = Project(tmp_path, sqlite(tmp_path), site=site)
    project.scenario("migrate")
    code = "from shop.unlisted import hidden; hidden.enqueue()"
    assert "hooked shop.unlisted.hidden" in project.manage("shell", "-c", code)
    assert "shop.tasks.echo" in project._run(["-m", "rota", "tasks", "--app", "rota.django:app"], 0, PYTHONPATH=str(site))


@pytest.mark.slow
def test_waiting_jobs_survive_reordered_parameters(tmp_path: Path) -> None:
    site = Path(shutil.copytree(SITE, tmp_path / "site"))
    tasks = site / "shop" / "tasks.py"
    tasks.write_text(tasks.read_text() + "\n@task\ndef refund(order, cents): print(f'{cents=}')\n")
    project = Project(tmp_path, sqlite(tmp_path), site=site)
    project.scenario("migrate")
    project.manage("shell", "-c", "from shop.tasks import refund; refund.enqueue(42, 1999)")
    code = "from shop.tasks import app, refund; job = app.get(refund.enqueue(1, 500).id); job.cancel(); print('id', job.id)"
    cancelled = project.manage("shell", "-c", code).split("\nid ")[1][:36]
    tasks.write_text(tasks.read_text().replace("(order, cents)", "(cents, order_id)"))
    assert "is unclear" in project.manage("rota", "jobs", "rehearse", status=1)
    tasks.write_text(tasks.read_text().replace("(cents, order_id)", "(cents, order)"))
    assert "cents=1999" in project.manage("rota", "worker", "--burst")
    project.manage("rota", "jobs", "retry", cancelled, "--set", "order=7", "--yes")
    assert "cents=500" in project.manage("rota", "worker", "--burst")


@pytest.mark.slow
def test_common_mistakes_are_named(tmp_path: Path) -> None:
    Project(tmp_path, sqlite(tmp_path)).scenario("named_mistakes")


def test_a_schedule_is_refused_in_a_request(tmp_path: Path) -> None:
    Project(tmp_path, sqlite(tmp_path)).scenario("schedule_in_a_request")


def test_a_store_failure_after_the_commit_is_raised_and_logged(tmp_path: Path) -> None:
    options = {"url": f"sqlite:///{tmp_path / 'jobs.db'}", "store": {"patience": 0.5}}
    Project(tmp_path, sqlite(tmp_path), options).scenario("store_fails_at_commit")


@pytest.mark.slow
def test_the_result_of_a_job_whose_process_died(tmp_path: Path) -> None:
    Project(tmp_path, sqlite(tmp_path)).scenario("lost_worker")


@pytest.mark.slow
def test_an_enqueue_in_a_transaction_before_migrate_names_the_command(tmp_path: Path) -> None:
    code = "from django.db.transaction import atomic; from shop.tasks import echo; atomic(echo.enqueue)()"
    assert "run `manage.py migrate` first" in Project(tmp_path, sqlite(tmp_path)).manage("shell", "-c", code, status=1)


def test_app_option_uses_an_existing_app(tmp_path: Path) -> None:
    project = Project(
        tmp_path, sqlite(tmp_path), {"app": "shop.own_app.app"}, databases={"other": sqlite(tmp_path, "other.db")}
    )
    project.scenario("uses_the_named_app", "transactions")
    assert (tmp_path / "own.db").exists()


@pytest.mark.slow
def test_worker_takes_the_slots_of_its_own_queues_from_the_settings(tmp_path: Path) -> None:
    worker = {"concurrency": {"video": 2, "pdf": 1}, "prefetch": 0}
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), {"worker": worker}, **MAIL)
    project.scenario("migrate")
    assert "with 8 slots, at most 2 for video;" in project.manage("rota", "worker", "--burst", "--queues", "default,video")


@pytest.mark.slow
@ON_POSTGRES
def test_worker_runs_every_kind_of_task(shared_url: str, tmp_path: Path) -> None:
    options = {
        "imports": ["shop.unlisted"],
        "schedules": {
            "often": {"task": "shop.tasks.type_of", "cron": "* * * * * *", "args": [1]},
            "rare": {"task": "shop.tasks.echo", "every": "30d"},
        },
        "worker": {"name": "named-in-settings"},
    }
    project = Project(tmp_path, database_of(shared_url), options, **MAIL)
    project.scenario("migrate")
    with project.worker() as log:
        wait_until(lambda: "ran shop.tasks.type_of" in log.read_text())
        project.scenario("with_a_worker")
        assert "named-in-settings" in project.manage("rota", "workers", "--json")
        wait_until(lambda: "state=FAILED" in log.read_text())
    assert "state=RUNNING" not in log.read_text()
    assert log.read_text().count("state=FAILED") <= 2  # once for each package of the tasks framework


@pytest.mark.slow
@ON_POSTGRES
@pytest.mark.parametrize("extra", [{"CONN_MAX_AGE": None}, {"OPTIONS": {"pool": {"min_size": 1}}}], ids=["persistent", "pool"])
def test_worker_replaces_broken_connections(shared_url: str, tmp_path: Path, extra: dict[str, object]) -> None:
    Project(tmp_path, database_of(shared_url)).scenario("migrate")
    with Project(tmp_path, database_of(shared_url, **extra), DEBUG=True).worker("--concurrency", "2") as log:
        Project(tmp_path, database_of(shared_url)).scenario("survives_killed_sessions")
    assert ("holds 1 connections, but a worker runs 2" in log.read_text()) == ("OPTIONS" in extra)


@pytest.mark.slow
def test_reload_watches_the_project_and_jobs_import_nothing(tmp_path: Path) -> None:
    site = Path(shutil.copytree(SITE, tmp_path / "site"))
    project = Project(tmp_path, sqlite(tmp_path), site=site)
    project.scenario("migrate")
    with project.worker("--reload") as log, Rota(f"sqlite:///{tmp_path / 'site.db'}") as app:
        job = app.send("shop.unlisted.hidden")
        wait_until(lambda: "no performer is named shop.unlisted.hidden" in log.read_text())
        with (site / "shop" / "tasks.py").open("a") as tasks:
            tasks.write("\nimport shop.unlisted\n")
        assert job.wait(90).result() == "found"
