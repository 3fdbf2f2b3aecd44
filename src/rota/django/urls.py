"""Mounts the dashboard: `path("rota/", include("rota.django.urls"))`."""

from django.urls import path

from rota.django.names import app_label
from rota.django.views import dashboard

app_name = app_label()
urlpatterns = [
    path("", dashboard, name="dashboard"),
    path("<path:page>", dashboard, name="page"),
]
