"""A program that checks Django's routes on the SQLite store at a URL. Django's settings are global to a process."""

import logging
import sys
from contextlib import contextmanager
from datetime import timedelta
from inspect import iscoroutinefunction

import django
from asgiref.sync import async_to_sync
from django.conf import settings
from django.db import transaction
from django.test import override_settings

import rota.django
from rota import Rota
from support.routes.checks import wrong_cells, wrong_transactions
from support.routes.senders import JOINING_METHODS, METHODS, Site, clock, routes

URL = sys.argv[1]
own_app = Rota(URL)


class DjangoSite(Site):
    def new_app(self, defaults):
        # Django gives every task a queue and a priority, so the setting `defaults` has neither.
        self._on_each_task = {name: defaults[name] for name in defaults.keys() & {"queue", "priority"}}
        options = self.options({name: value for name, value in defaults.items() if name not in self._on_each_task})
        backend = {"BACKEND": "rota.django.RotaBackend", "QUEUES": [], "OPTIONS": options}
        self.enter_context(override_settings(TASKS={"default": backend}))
        app = rota.django.get_app()
        app.clock = clock
        return app

    def options(self, defaults):
        return {"defaults": defaults}

    def declare(self, function, name, options):
        function.__name__ = function.__qualname__ = name
        return rota.django.task(**in_djangos_words(self._on_each_task | options))(function)

    def call(self, method, /, *args, **kwargs):
        """Under `async_to_sync`, an async method uses this thread's connection."""
        return (async_to_sync(method) if iscoroutinefunction(method) else method)(*args, **kwargs)

    @contextmanager
    def transaction(self, route, *, commit):
        with transaction.atomic():
            yield
            transaction.set_rollback(not commit)


class SiteWithApp(DjangoSite):
    def options(self, defaults):
        return {"defaults": defaults, "app": f"{__name__}.own_app"}


def in_djangos_words(options):
    return {{"queue": "queue_name", "run_at": "run_after"}.get(name, name): value for name, value in options.items()}


def django_task(site, case):
    options = in_djangos_words(case.using)
    if "delay" in options:
        options["run_after"] = timedelta(seconds=options.pop("delay") or 0)
    return site.task(case).using(**options)


def main():
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": URL.removeprefix("sqlite:///")}
    settings.configure(INSTALLED_APPS=["rota.django"], DATABASES={"default": database}, TIME_ZONE="UTC")
    django.setup()
    logging.disable()  # refused gathers and unread messages would bury the report
    joining = routes(django_task, JOINING_METHODS)
    with_app = wrong_transactions(SiteWithApp, URL, joining)
    with_app += wrong_cells(SiteWithApp, URL, routes(django_task, ["enqueue"]))
    wrong = [f"with the app option, {line}" for line in with_app]
    wrong += wrong_transactions(DjangoSite, URL, joining)
    # The async methods only call these.
    wrong += wrong_cells(DjangoSite, URL, [route for route in routes(django_task, METHODS) if not route.is_async])
    sys.exit("\n".join(wrong) or None)


if __name__ == "__main__":
    main()
