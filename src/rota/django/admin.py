"""Links the dashboard from the admin's index."""

from __future__ import annotations

from typing import Any

from django.contrib import admin
from django.http import Http404, HttpResponseRedirect
from django.urls import path

from rota.django.models import Job
from rota.django.names import dashboard_url
from rota.django.tenants import is_tenant_refused, refuse_tenant


@admin.register(Job)
class JobAdmin(admin.ModelAdmin):  # type: ignore[misc]
    """An entry that leads to the dashboard. It is hidden unless `rota.django.urls` is included."""

    def get_urls(self) -> list[Any]:
        return [path("", self.admin_site.admin_view(self.changelist_view), name=f"{self.opts.app_label}_job_changelist")]

    def get_model_perms(self, request: Any) -> dict[str, bool]:
        if dashboard_url() is None or is_tenant_refused():
            return {}
        return {**super().get_model_perms(request), "add": False, "delete": False}

    def changelist_view(self, request: Any, extra_context: Any = None) -> Any:
        refuse_tenant()
        if (url := dashboard_url()) is None:
            raise Http404("The dashboard is not mounted: add path('rota/', include('rota.django.urls')) to urlpatterns.")
        return HttpResponseRedirect(url)
