import asyncio
import os
import threading
from uuid import UUID

from asgiref.sync import sync_to_async
from django.db import connection, connections, transaction

from rota import Limit, Retry, Snooze, current_job
from rota.django import app
from shop.api import task_with_options, tasks
from shop.models import Order

task = tasks.task
both_running = threading.Barrier(2)


@task
def echo(*args, **kwargs):
    return [args, kwargs]


@task
def type_of(value: UUID):
    return type(value).__name__


@task
def greet(user):
    return [user, current_job().receive_next("line")]


@task
def count_orders():
    return Order.objects.count()


@task
async def acount_orders():
    return await Order.objects.acount()


@task
async def meet():
    """Succeeds only if two jobs can be in synchronous code at once."""
    await sync_to_async(both_running.wait)(60)


@task
def open_connections():
    return [each.alias for each in connections.all() if each.connection is not None]


@task
def session():
    with connection.cursor() as cursor:
        cursor.execute("select pg_backend_pid()")
        return [cursor.fetchone()[0], len(connection.queries_log)]


@task
async def asession():
    return await sync_to_async(session.func)()


@task
def leave_transaction_open():
    transaction.atomic().__enter__()
    Order.objects.create(item="never committed")


@task
def kill_worker():
    os._exit(0)


@task
def unstorable():
    return {1, 2}


@task_with_options(takes_context=True, retry=0, max_attempts=3)
def flaky(context, failures):
    if context.attempt <= failures:
        raise ValueError(f"attempt {context.attempt}")
    return [context.attempt, context.task_result.id, context.task_result.status, len(context.task_result.errors)]


@task(takes_context=True)
def controlled(context):
    job = current_job()
    job.progress(1, 2)
    if job.excused == 0:
        raise Snooze(0)
    if context.attempt == 1:
        raise Retry(0)
    return context.attempt


@task_with_options(timeout=0.05, max_attempts=1)
async def too_slow():
    await asyncio.sleep(600)


@task_with_options(isolated=True)
def isolated():
    return [os.getpid(), Order.objects.count()]


@task_with_options(isolated=True, max_attempts=1)
def crash():
    os._exit(3)


@task_with_options(takes_context=True, rate=Limit("1/h", key=lambda customer: customer))
def hourly(context, customer):
    return customer


@app.task(keep_result=True)
def plain(order: UUID) -> list[str]:
    return [type(order).__name__, *Order.objects.values_list("item", flat=True)]


charges = []


@task_with_options(retry="0s")
def checkout():
    job = current_job()
    with transaction.atomic():
        job.step("charge", charges.append, "charge")
        job.step("order", lambda: [Order.objects.create(item="book").pk, echo.enqueue().id])
        if job.attempt + job.excused == 1:
            raise ConnectionError
    if job.attempt + job.excused == 2:
        raise ConnectionError
