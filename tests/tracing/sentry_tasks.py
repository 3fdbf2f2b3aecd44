"""Tasks that set Sentry data and fail. Every process appends its events to the file `SENTRY_EVENTS`."""

import asyncio
import json
import logging
import os
import threading
from pathlib import Path

import sentry_sdk
from sentry_sdk.integrations.dedupe import DedupeIntegration
from sentry_sdk.integrations.logging import LoggingIntegration
from sentry_sdk.transport import Transport

from rota import Rota, current_job
from rota._utils.clock import monotonic
from rota.mail import Mailer, compose


class ToFile(Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            with Path(os.environ["SENTRY_EVENTS"]).open("a") as file:
                file.write(json.dumps(event) + "\n")
        for item in envelope.items:
            if item.type in ("span", "log"):
                with Path(os.environ["SENTRY_EVENTS"]).open("a") as file:
                    file.writelines(json.dumps(each) + "\n" for each in json.loads(item.get_bytes())["items"])


integrations = [LoggingIntegration(event_level=logging.ERROR), DedupeIntegration()]
sentry_sdk.init(
    "http://key@127.0.0.1/1",
    transport=ToFile,
    default_integrations=False,
    integrations=integrations,
    ignore_errors=[LookupError],
)
app = Rota(os.environ["SENTRY_STORE"], defaults={"max_attempts": 2, "retry": "0s"})
if os.environ["SENTRY_INSTRUMENT"]:
    from rota.sentry import instrument  # after `init`, which has registered Sentry's deduplication

    instrument(app)

failures_are_stored = threading.Event()


def set_sentry_scope(who):
    sentry_sdk.set_user({"id": who})
    sentry_sdk.set_tag(who, "yes")
    sentry_sdk.add_breadcrumb(message=f"asked for {who}")


@app.task(name="thread")
def thread(who: str, password: str) -> None:
    set_sentry_scope(who)
    if who == "ignored":
        raise KeyError(who)
    raise ValueError(f"{password} is wrong")


isolated = app.task(name="isolated", isolated=True)(thread.function)


@app.task(name="coroutine")
async def coroutine(who: str, password: str) -> None:
    set_sentry_scope(who)
    await asyncio.sleep(0)
    raise ValueError("wrong")


@app.task(name="overdue", timeout=3600, max_attempts=1)
def overdue(who: str, password: str) -> None:
    """Time out when the scope is set, and hang until the failure is stored: an earlier return would be a success."""
    set_sentry_scope(who)
    attempt = current_job()._attempt
    attempt.extend_deadline(monotonic())
    attempt.monitor.watch(attempt)
    failures_are_stored.wait()


def send_mail():
    """A mail's job fails, and so does a hook that quotes the job's secret."""
    mailer = Mailer(app, url=f"file:{__file__}/outbox", sender="shop@example.org", max_attempts=1)
    mailer.deliver_later(compose(to="ada@example.org", subject="Reset", text="/reset/" + "7f3a"[::-1]))
    thread.on_failure(lambda job, failure: failure.final and sentry_sdk.capture_message(str(failure.error)))
    thread.enqueue("hook", "hunter" + "2!")
    app.drain()


def trace_job():
    """A job quotes its secret in spans and a log, and its hook fails."""

    def rename(span, _hint):
        span["name"] += "!"

    def labels(url):
        return {"url.full": url, "token.type": "input", "first_token_ms": 120, "code": 700 + 37}

    def request(url, scope):
        with sentry_sdk.scope.use_scope(scope), sentry_sdk.start_span(name=f"GET {url}", attributes=labels(url)):
            sentry_sdk.logger.warning("asked {url}", url=url)

    @app.task(name="upload")
    def upload(token: str, cvv: int, page_token: int, token_type: str) -> None:
        thread = threading.Thread(target=request, args=(f"/files?k={token}", sentry_sdk.get_current_scope().fork()))
        thread.start()
        thread.join()

    @upload.on_success
    def notify(job, _result):
        url = "/done?k=" + job.arguments["token"]
        request(url, sentry_sdk.get_current_scope())
        sentry_sdk.set_tags({"url": url, "token.type": "input"})
        sentry_sdk.get_isolation_scope().fingerprint = [url, job.arguments["token_type"], 404]
        sentry_sdk.set_context("call", labels(url))
        raise OSError("down")

    options = {"default_integrations": False, "integrations": integrations, "before_send_span": rename}
    sentry_sdk.init("http://key@127.0.0.1/1", transport=ToFile, traces_sample_rate=1, **options)
    upload.enqueue("hunter" + "2!", 700 + 37, 120, "upload")
    app.drain()
    sentry_sdk.flush()


def capture_twice():
    """A task and a hook each capture an error that Rota also logs."""

    @app.task(max_attempts=1)
    def pay(who: str, password: str) -> None:
        error = ValueError(who)
        if who == "task":
            sentry_sdk.capture_exception(error)
        raise error

    pay.on_failure(lambda _job, failure: sentry_sdk.capture_exception(failure.error))
    for who in ("task", "hook"):
        pay.enqueue(who, "hunter" + "2!")
    app.drain()


def main():
    with app.beside(concurrency=4), sentry_sdk.start_span(name="request"):
        print(sentry_sdk.get_traceparent())
        for job in [task.enqueue(task.name, "hunter" + "2!") for task in (thread, isolated, coroutine, overdue)]:
            job.wait(60)
        failures_are_stored.set()
        if os.environ["SENTRY_INSTRUMENT"]:
            isolated.enqueue("ignored", "").wait(60)
