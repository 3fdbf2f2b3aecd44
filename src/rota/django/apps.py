"""The Django app: registers the system checks, and has `manage.py migrate` create Rota's tables."""

from __future__ import annotations

from contextlib import suppress
from types import ModuleType

from django.apps import AppConfig
from django.core import checks
from django.core.signals import request_finished, request_started
from django.db.models.signals import post_migrate, pre_migrate

from rota.django import sandbox
from rota.django.aliases import get_alias, rota_aliases
from rota.django.checks import check_backends
from rota.django.migrate import migrate_stores, record_tenants
from rota.django.names import free_label
from rota.errors import ConfigError
from rota.tasks.declaration.origin import in_request


class RotaConfig(AppConfig):  # type: ignore[misc]
    name = "rota.django"
    verbose_name = "Rota"
    default_auto_field = "django.db.models.BigAutoField"

    def __init__(self, app_name: str, app_module: ModuleType) -> None:
        self.label: str = getattr(self, "label", None) or free_label()
        super().__init__(app_name, app_module)

    def ready(self) -> None:
        checks.register(check_backends, "rota")
        pre_migrate.connect(migrate_stores)
        request_started.connect(_note_request)
        request_finished.connect(_note_request)
        if self.apps.is_installed("django_tenants"):
            post_migrate.connect(record_tenants)
        sandbox.remember_databases()
        for alias in map(get_alias, rota_aliases()):
            if alias.config.app is not None:  # its plain tasks enqueue without the backend, and need the sandbox too
                with suppress(ConfigError):  # reported by the system checks
                    sandbox.protect(alias.app)


def _note_request(signal: object, **_: object) -> None:
    in_request.set(signal is request_started)
