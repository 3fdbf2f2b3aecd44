"""The model that carries the dashboard's permissions. It has no table."""

from __future__ import annotations

from typing import Any

from django.db import models


class _NoRows(models.Manager):  # type: ignore[misc]
    """Keeps `dumpdata`, and other code that reads every model, from querying a table that does not exist."""

    def get_queryset(self) -> Any:
        return super().get_queryset().none()


class Job(models.Model):  # type: ignore[misc]
    """Provides `rota.view_job` and `rota.change_job`. Jobs themselves are in Rota's store, which the ORM does not read."""

    objects = _NoRows()

    class Meta:
        managed = False
        default_permissions = ("view", "change")
        base_manager_name = "objects"


# `manage.py shell` imports every model under its `__name__`, which would hide a project's own `Job`.
Job.__name__ = "RotaJob"
RotaJob = Job
