"""Warns of tenants' models that are registered as types, because a worker decodes them in the public schema."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core import checks

from rota.codec.registry import REGISTERED
from rota.django.tenant_identity import tenant_utils


def check_registered_types() -> Iterator[Any]:
    """Warn of each registered class that is a tenants' model, or a base class of only such models."""
    if not apps.is_installed("django_tenants"):
        return
    router, tenant_apps = import_module("django_tenants.routers").TenantSyncRouter(), _tenant_apps()
    installed = apps.get_models()
    for cls in REGISTERED:
        models: list[Any] = [cls] if cls in installed else [model for model in installed if cls in model.__mro__]
        labels = {model._meta.concrete_model._meta.app_label for model in models}
        if labels and all(router.app_in_list(label, tenant_apps) for label in labels):
            yield checks.Warning(
                f"The tenants' model {cls.__module__}.{cls.__qualname__} is registered as a type, but a worker decodes "
                "arguments and checks results in the public schema. A job can therefore get that schema's row, and save it "
                "over the tenant's.",
                hint="Remove its register_type call. Pass the primary key, and load the row in the task.",
                id="rota.W006",
            )


def _tenant_apps() -> list[str]:
    utils = tenant_utils()
    if not utils.has_multi_type_tenants():
        return list(settings.TENANT_APPS)
    kinds = utils.get_tenant_types()
    return [name for kind in kinds if kind != utils.get_public_schema_name() for name in kinds[kind]["APPS"]]
