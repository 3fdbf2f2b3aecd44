"""Print what the optional packages offer: the names of `rota.django`, the metrics and the dashboard's routes."""

import json
from importlib import import_module

import django
from django.conf import settings

from released.surface import describe
from rota import Rota
from rota.dashboard.routes import ROUTES
from rota.metrics import Collector

DJANGO = {
    "rota.django": "DummyBackend ImmediateBackend RotaBackend RotaTask get_app load_app",
    "rota.django.exceptions": "TaskCancelled UnknownTask WorkerLost",
    "rota.django.testing": "adrain database_store drain enqueued",
    "rota.django.urls": "app_name urlpatterns",
}


def django_names():
    settings.configure(INSTALLED_APPS=["rota.django"], TASKS={"default": {"BACKEND": "rota.django.RotaBackend"}})
    django.setup()
    return {f"{path}.{name}": describe(getattr(import_module(path), name)) for path in DJANGO for name in DJANGO[path].split()}


def metrics():
    """Return the type of each metric, and the labels of its samples."""
    with Rota("memory://") as app:
        task = app.task(name="limited", concurrency=1, rate="1/h")(lambda: None)
        task.schedule("0 * * * *")
        task.enqueue_many([(), ()])
        app.drain()
        return {
            family.name: {"type": family.type, "samples": {each.name: sorted(each.labels) for each in family.samples}}
            for family in Collector(app).collect()
        }


if __name__ == "__main__":
    routes = {f"{method} {rule.rule}": True for rule in ROUTES.iter_rules() for method in sorted(rule.methods)}
    print(json.dumps({"django": django_names(), "metrics": metrics(), "routes": routes}))
