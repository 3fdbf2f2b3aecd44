"""The warning of registered tenants' models, with both ways to list the tenants' apps. It needs no Postgres."""

from __future__ import annotations

from importlib.util import find_spec
from pathlib import Path

import pytest

from django_backend.core_project import Project, database_of

pytestmark = pytest.mark.skipif(find_spec("django_tenants") is None, reason="the environments of other Django versions lack it")

PROGRAM = """
from django.contrib.contenttypes.models import ContentType
from django.contrib.sessions.models import Session
from django.core import checks
from django.test import override_settings
from rota import register_type
from shop.models import Order

def named():
    warnings = [each.msg for each in checks.run_checks(tags=["rota"]) if each.id == "rota.W006"]
    return [model.__name__ for model in models for warning in warnings if f".{model.__name__} is registered" in warning]

models = (ContentType, Order, Session)
for model in models:
    register_type(model, encode=lambda row: row.pk, decode=model.objects.get)
print("by type:", named())
with override_settings(HAS_MULTI_TYPE_TENANTS=False, TENANT_APPS=["shop"]):
    print("one type:", named())
"""


def test_the_models_of_every_tenant_type_are_named_but_not_those_of_the_public_schema(tmp_path: Path) -> None:
    shared = ["django_tenants", "django.contrib.contenttypes", "rota.django"]
    project = Project(
        tmp_path,
        database_of(f"sqlite:///{tmp_path / 'site.db'}"),
        INSTALLED_APPS=[*shared, "shop", "django.contrib.sessions"],
        DATABASE_ROUTERS=["django_tenants.routers.TenantSyncRouter"],
        TENANT_MODEL="shop.Order",
        HAS_MULTI_TYPE_TENANTS=True,
        MULTI_TYPE_DATABASE_FIELD="item",
        TENANT_TYPES={"public": {"APPS": shared}, "seller": {"APPS": ["shop"]}, "buyer": {"APPS": ["django.contrib.sessions"]}},
    )
    output = project.manage("shell", "-c", f"exec({PROGRAM!r}, {{}})")  # older shells have separate locals and globals
    assert "by type: ['Order', 'Session']\none type: ['Order']\n" in output
