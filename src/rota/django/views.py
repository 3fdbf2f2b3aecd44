"""Serves the dashboard as a Django view, behind Django's login and permissions."""

from __future__ import annotations

import io
import sys
import threading
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Literal
from urllib.parse import urlsplit

from django.apps import apps
from django.conf import global_settings, settings
from django.core.exceptions import ImproperlyConfigured, PermissionDenied
from django.db import connections, transaction
from django.http import HttpResponse
from django.urls import NoReverseMatch, is_valid_path, reverse
from django.utils.http import url_has_allowed_host_and_scheme
from django.views.decorators.csrf import csrf_exempt

from rota.django import names
from rota.django.aliases import get_alias, rota_aliases
from rota.django.discovery import load_app
from rota.django.tenants import refuse_tenant
from rota.errors import DriverMissing

if TYPE_CHECKING:
    from rota.dashboard import Dashboard

_loading = threading.Lock()


@csrf_exempt  # type: ignore[untyped-decorator]  # the dashboard rejects cross-site requests itself
def dashboard(
    request: Any, page: str = "", alias: str | None = None, admin_sites: Sequence[Any] | None = None, **_: Any
) -> Any:
    """Serve a page of the dashboard. Values that the project's URL prefix captures are ignored.

    `admin_sites` are the sites that must admit the user, in place of those that are mounted.
    """
    request.get_host()  # enforces ALLOWED_HOSTS
    refuse_tenant()
    if not apps.is_installed("django.contrib.auth") or not hasattr(request, "user"):
        raise ImproperlyConfigured(
            "rota.django.urls needs Django's login: add django.contrib.auth to INSTALLED_APPS and AuthenticationMiddleware to "
            "MIDDLEWARE, or run manage.py rota dashboard instead"
        )
    if not request.user.is_authenticated:
        return _redirect_to_login(request)
    role = _role_of(request.user)
    sites = _guarding_sites(request.user) if admin_sites is None else admin_sites
    for site in sites:
        if (response := site.admin_view(_admitted, cacheable=True)(request)).status_code != HTTPStatus.NO_CONTENT:
            return response
    try:
        application = _application(request, role, alias or _default_alias())
    except DriverMissing as error:
        return HttpResponse(f"{error}\n", status=501, content_type="text/plain; charset=utf-8")
    return _call(application, _environ(request, page))


dashboard.login_required = False  # LoginRequiredMiddleware would not fall back to the admin's login
for _database in connections:
    # With ATOMIC_REQUESTS on SQLite, the request would hold the write lock that the dashboard's actions wait for.
    transaction.non_atomic_requests(_database)(dashboard)


def _role_of(user: Any) -> Literal["viewer", "operator"]:
    label = names.app_label()
    if user.has_perm(f"{label}.change_job"):
        return "operator"
    if user.has_perm(f"{label}.view_job"):
        return "viewer"
    raise PermissionDenied(f"The dashboard needs the permission {label}.view_job or {label}.change_job.")


def _guarding_sites(user: Any) -> list[Any]:
    """Return the mounted admin sites that list the dashboard, or all if none does.

    A site with Django's own rule asks only for staff. It is left out for other users, who were given the permission on purpose.
    """
    if not (sites := names.admin_sites()):
        return []
    from django.contrib.admin import AdminSite  # an optional app

    from rota.django.models import Job

    def has_own_rule(site: Any) -> bool:
        methods = ("has_permission", "admin_view")
        return any(getattr(getattr(site, name), "__func__", None) is not getattr(AdminSite, name) for name in methods)

    listing = [site for site in sites if site.is_registered(Job)] or sites
    return [site for site in listing if getattr(user, "is_staff", False) or has_own_rule(site)]


@csrf_exempt  # type: ignore[untyped-decorator]
def _admitted(request: Any) -> Any:
    return HttpResponse(status=HTTPStatus.NO_CONTENT)


def _redirect_to_login(request: Any) -> Any:
    """Redirect to `LOGIN_URL`, or to the admin's login if the project has no page at the default `LOGIN_URL`."""
    from django.contrib.auth.views import redirect_to_login  # imports the models of an optional app

    login_url = None
    if settings.LOGIN_URL == global_settings.LOGIN_URL:
        found = is_valid_path(settings.LOGIN_URL, getattr(request, "urlconf", None))
        # The dashboard, the admin and a CMS such as Wagtail have views that match any path.
        beside = is_valid_path(settings.LOGIN_URL.replace("login", "no-such-page"), getattr(request, "urlconf", None))
        if not found or (beside and beside.func is found.func):
            login_url = _url_of("admin:login") or _url_of("wagtailadmin_login")
    # After an action, the login returns to the action's page, because the form is not sent again.
    page = request.headers.get("Referer", "") if request.method == "POST" else ""
    if not url_has_allowed_host_and_scheme(page, request.get_host()):
        page = ""
    response = redirect_to_login(urlsplit(page or request.get_full_path())._replace(scheme="", netloc="").geturl(), login_url)
    if page:
        with suppress(DriverMissing):
            from rota.dashboard.page import report_after_login

            report_after_login(response, request.headers)
    return response


def _default_alias() -> str:
    aliases = rota_aliases()
    return "default" if "default" in aliases or not aliases else aliases[0]


def _application(request: Any, role: Literal["viewer", "operator"], alias: str) -> Dashboard:
    from rota.dashboard import Access, Dashboard

    with _loading:
        app = load_app(alias)
    refuse_tenant()  # again, if the task modules have only now been imported
    access = Access(role, user=str(request.user.get_username()))
    admin = _url_of("admin:index") if getattr(request.user, "is_staff", False) else None
    options = {"links": {"Django admin": admin} if admin else {}, **get_alias(alias).config.dashboard}
    return Dashboard(app, authorize=lambda _: access, allowed_hosts=["*"], **options)


def _url_of(name: str) -> str | None:
    with suppress(NoReverseMatch):
        return str(reverse(name))
    return None


def _environ(request: Any, page: str) -> dict[str, Any]:
    """Describe the request to a WSGI application that is mounted at the view's prefix. Works under ASGI too."""
    meta, body = request.META, request.body
    query = meta.get("QUERY_STRING", "")
    errors = meta.get("wsgi.errors", sys.stderr)
    return {
        **{name: value for name, value in meta.items() if name.startswith("HTTP_") and name != "HTTP_TRANSFER_ENCODING"},
        **{name: str(meta.get(name, "")) for name in ("CONTENT_TYPE", "REMOTE_ADDR", "SERVER_NAME", "SERVER_PORT")},
        "REQUEST_METHOD": request.method,
        "SCRIPT_NAME": _latin1(request.path.removesuffix(page).rstrip("/")),
        "PATH_INFO": _latin1(f"/{page}"),
        "QUERY_STRING": _latin1(query) if hasattr(request, "scope") else query,
        "CONTENT_LENGTH": str(len(body)),
        "wsgi.input": io.BytesIO(body),
        "wsgi.errors": sys.stderr if isinstance(errors, io.BytesIO) else errors,  # the test client's stream rejects text
        "wsgi.url_scheme": request.scheme,
    }


def _latin1(text: str) -> str:
    return text.encode().decode("latin-1")


def _call(application: Dashboard, environ: dict[str, Any]) -> Any:
    from werkzeug.wrappers import Response

    result = Response.from_app(application, environ, buffered=True)
    response = HttpResponse(result.get_data(), status=result.status_code)
    for name, value in result.headers:
        if name == "Set-Cookie":
            response.cookies.load(value)
        else:
            response[name] = value
    return response
