from functools import partial

import django
from bakery.models import Loaf
from django.db import connection, transaction
from django.utils import timezone, translation

from rota import current_job
from rota.django import app

if django.VERSION >= (6, 0):
    from django.tasks import task
else:
    from django_tasks import task


@task
def add(a, b):
    return a + b


@task
def bake(name):
    with transaction.atomic(durable=True):
        loaf = Loaf.objects.get(name=name)
        loaf.baked = True
        loaf.save()
        transaction.on_commit(partial(count.enqueue))


@task
def count():
    return Loaf.objects.filter(baked=True).count()


@task
async def acount():
    return await Loaf.objects.acount()


@task
def create(name):
    Loaf.objects.create(name=name)


@task
def bad_sql():
    connection.cursor().execute("select * from no_such_table")


@app.task
def plain(name: str) -> None:
    Loaf.objects.create(name=name)


@app.task(isolated=True, keep_result=True)
def isolated_count() -> int:
    return Loaf.objects.count()


@app.task
def finish_with(name: str) -> None:
    with transaction.atomic():
        Loaf.objects.create(name=name)
        current_job().finish_within(connection)


@app.task
def prove(name: str) -> None:
    with transaction.atomic():
        current_job().step("knead", lambda: Loaf.objects.create(name=name).pk)
    current_job().sleep("rise", 60)
    current_job().receive("oven is hot")


@app.batch(size=2, wait=60)
def stock(names: list[str]) -> None:
    Loaf.objects.bulk_create(Loaf(name=name) for name in names)


@app.task(isolated=True, keep_result=True)
def isolated_jobs() -> int:
    return len(app.jobs())


@task
def switch_locale():
    before = [translation.get_language(), timezone.get_current_timezone_name()]
    translation.activate("de")
    timezone.activate("Asia/Tokyo")
    return before
