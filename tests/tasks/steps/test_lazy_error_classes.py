"""A saved error matches the same `except` clause in a new process, although its class exists only once that has named it."""

import gc
import subprocess
import sys
from functools import cache
from types import ModuleType

import pytest

from rota import Rota, current_job

SHOP = """
import sys
from rota import Rota, current_job
{setup}
app = Rota(sys.argv[1])

@app.task(name="note")
def note(text: str) -> None: ...

@app.task(name="order", keep_result=True)
def order() -> str:
    job, outcome = current_job(), "paid"
    try:
        job.step("charge", charge)
    except {caught}:
        outcome = "declined"
    except Exception:
        outcome = "ship anyway"
        note.enqueue(outcome)
    job.step(outcome, str)
    job.receive("go")
    return outcome

app.drain()
"""
LAZY_MODULE = """
import payments

def charge() -> None:
    raise payments.Declined("no funds")
"""
BOTOCORE = """
from botocore.session import Session
from botocore.stub import Stubber

s3 = Session().create_client("s3", "eu-west-1", aws_access_key_id="key", aws_secret_access_key="secret")

def charge() -> None:
    with Stubber(s3) as stub:
        stub.add_client_error("get_object", "NoSuchKey", http_status_code=404)
        s3.get_object(Bucket="cards", Key="ada")
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setup", "caught"), [(LAZY_MODULE, "payments.Declined"), (BOTOCORE, "s3.exceptions.NoSuchKey")], ids=["module", "botocore"]
)
def test_a_new_process_takes_the_same_branch(tmp_path, setup, caught):
    url = f"sqlite:///{tmp_path}/jobs.db"
    (tmp_path / "shop.py").write_text(SHOP.format(setup=setup, caught=caught))
    (tmp_path / "sdk.py").write_text("class Declined(Exception): ...")
    (tmp_path / "payments.py").write_text("def __getattr__(name):\n    return getattr(__import__('sdk'), name)")
    with Rota(url) as app:
        job = app.task(lambda: "", name="order", keep_result=True).enqueue()
        subprocess.run([sys.executable, "shop.py", url], cwd=tmp_path, check=True)
        job.signal("go")
        subprocess.run([sys.executable, "shop.py", url], cwd=tmp_path, check=True)
        assert (job.result(), job.attempt, app.jobs()) == ("declined", 1, [job])
        assert [step.name for step in job.steps()] == ["charge", "declined", "go"]


@pytest.mark.slow
def test_a_class_that_each_run_creates_anew_fails_the_job(memory):
    @cache
    def declined():
        return type("DeclinedAnew", (Exception,), {})

    def charge() -> None:
        raise declined()("no funds")

    @memory.task(keep_result=True)
    def order() -> str:
        declined.cache_clear()
        gc.collect()
        job = current_job()
        outcome = "paid"
        try:
            job.step("charge", charge)
        except declined():
            outcome = "declined"
        except Exception:
            outcome = "ship anyway"
        job.receive("go")
        return outcome

    job = order.enqueue()
    memory.drain()
    job.signal("go")
    memory.drain()
    assert (job.refresh().status, "creates its class" in job.reason) == ("failed", True)


@pytest.mark.slow
def test_an_isolated_job_is_replayed_in_the_process_that_has_the_class(tmp_path):
    shop = SHOP.format(setup=LAZY_MODULE, caught="payments.Declined").replace("keep_result=True", "isolated=True")
    (tmp_path / "shop.py").write_text(shop.replace("sys.argv[1]", "'sqlite:///jobs.db'").replace("app.drain()", ""))
    (tmp_path / "sdk.py").write_text("class Declined(Exception): ...")
    (tmp_path / "payments.py").write_text("def __getattr__(name):\n    return getattr(__import__('sdk'), name)")
    code = "from shop import *; job = order.enqueue(); app.drain(); job.signal('go'); app.drain(); print(job.refresh().status)"
    assert subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, text=True, timeout=60) == "succeeded\n"


@pytest.mark.parametrize("is_lazy", [False, True])
def test_a_cause_whose_class_is_gone_or_not_created_yet_ends_the_job(memory, monkeypatch, is_lazy):
    sdk = ModuleType("gone_sdk")
    sdk.Declined = declined = type("Declined", (Exception,), {"__module__": "gone_sdk"})
    monkeypatch.setitem(sys.modules, "gone_sdk", sdk)

    def charge() -> None:
        raise RuntimeError("payment failed") from sdk.Declined()

    @memory.task
    def order() -> None:
        try:
            current_job().step("charge", charge)
        except RuntimeError as error:
            current_job().receive("go")
            if not (is_lazy and isinstance(error.__cause__, sdk.Declined)):
                raise

    job = order.enqueue()
    memory.drain()
    del sdk.Declined
    declined.__qualname__ = "Renamed"
    if is_lazy:
        vars(sdk)["__getattr__"] = lambda name: declined if name == "Declined" else None
    job.signal("go")
    memory.drain()
    assert job.refresh().status == ("succeeded" if is_lazy else "failed")
