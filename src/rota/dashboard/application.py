"""The WSGI application: checks each request, routes it to a view and turns errors into pages."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from datetime import timedelta
from functools import cached_property
from pathlib import Path
from typing import Any, cast
from wsgiref.types import StartResponse, WSGIEnvironment

from a2wsgi import WSGIMiddleware
from werkzeug.exceptions import Forbidden, HTTPException, NotFound, RequestEntityTooLarge
from werkzeug.utils import redirect, send_from_directory
from werkzeug.wrappers import Request, Response

from rota._utils.asgi import mounted
from rota._utils.clock import SECOND, to_duration
from rota.admin.health.problems.kinds import ignored_names
from rota.admin.health.wait_limits import MaxWait, WaitLimits
from rota.app import Rota
from rota.app.named_stores import checked_stores
from rota.dashboard import security
from rota.dashboard.access import Authorize, access_of
from rota.dashboard.page import BasePage, Options, Page, Site, StoresPage, dropped_action, log, report_after_login
from rota.dashboard.routes import FORMS_WITHOUT_STORE, ROUTES, STORES_ROUTES, is_bare_action
from rota.dashboard.urls import relative_root, store_path
from rota.dashboard.views import jobs, metrics, stores
from rota.errors import ConfigError, JobNotFound, NotSupported, RotaError, StoreError, StoreSealed, StoreUnavailable
from rota.execution.secrets import mask_record
from rota.tasks.redaction.values import Redactor

log.addFilter(mask_record)

_STATIC = Path(__file__).with_name("static")
_TYPES = {"js": "text/javascript", "css": "text/css", "svg": "image/svg+xml", "woff2": "font/woff2"}
"""`mimetypes` would take them from the machine, and many Windows registries call a script plain text."""
_ERRORS: tuple[tuple[type[RotaError], int, str], ...] = (
    (StoreSealed, 409, "The store is read-only"),
    (StoreUnavailable, 503, "The store is unavailable"),
    (StoreError, 503, "The store reported an error"),
    (JobNotFound, 404, "Job not found"),
    (NotSupported, 501, "The store does not support this"),
    (RotaError, 400, "Invalid input"),
)


class _Asgi(WSGIMiddleware):
    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        await super().__call__(cast(Any, mounted(scope)), receive, send)


class Dashboard:
    """The web dashboard of an app, as a WSGI application. `asgi` is the same dashboard as an ASGI application.

    - `app`: an app, or a dict of names and apps. With a dict, the first page lists the stores, and each has its pages under
      `stores/NAME/`. The other options apply to all of them.
    - `authorize`: called with each Werkzeug `Request`. It returns `"viewer"`, `"operator"`, an `Access` that also names the
      user, `None` to deny access, or a `Response` to send instead, such as a redirect to a login page.
    - `allowed_hosts`: the host names under which the dashboard is served, besides `localhost` and IP addresses.
      `".example.com"` includes subdomains, and `"*"` turns the check off.
    - `trusted_origins`: further origins whose pages may submit actions, for a proxy that hides the original host.
    - `redact`: further words that mark a key as secret.
    - `title`: the name in the navigation and in page titles.
    - `links`: labels and URLs of links back to your site, or a function of the request that returns them.
    - `refresh`: the time between live updates, in seconds.
    - `max_wait`, `max_pause`, `ignore`: the options of the health check on the overview; see `Rota.check`.

    Raises `ConfigError` for an invalid option. The store is not accessed until the first request.

    >>> from rota import Rota
    >>> from werkzeug.test import Client
    >>> with Rota("memory://") as app:
    ...     Client(Dashboard(app, authorize=lambda request: "viewer")).get("/queues").status_code
    200
    """

    def __init__(
        self,
        app: Rota | Mapping[str, Rota],
        *,
        authorize: Authorize,
        allowed_hosts: Iterable[str] = (),
        trusted_origins: Iterable[str] = (),
        redact: Iterable[str] = (),
        title: str = "Rota",
        links: Mapping[str, str] | Callable[[Request], Mapping[str, str]] | None = None,
        refresh: float | timedelta | str = 3,
        max_wait: MaxWait = None,
        max_pause: float | timedelta | str | None = None,
        ignore: str | Iterable[str] = (),
    ) -> None:
        if not isinstance(app, Rota | Mapping):
            raise ConfigError(f"app={app!r}: pass your Rota app, not the web application")
        if not callable(authorize) or inspect.iscoroutinefunction(authorize):
            raise ConfigError(f"authorize={authorize!r}: pass a synchronous function that returns 'viewer', 'operator' or None")
        if not (links is None or callable(links) or isinstance(links, Mapping)):
            raise ConfigError(f"links={links!r}: pass a dict of labels and URLs, or a function that returns one")
        interval = to_duration(refresh, "refresh") / SECOND
        if not 0.1 <= interval <= 86_400:
            raise ConfigError(f"refresh={refresh!r}: pass between 0.1 seconds and a day")
        self._authorize = authorize
        self._hosts = security.host_patterns(allowed_hosts)
        self._origins = security.origins(trusted_origins)
        secret_words = security.strings("redact", redact)
        self._options = options = Options(
            stores={} if isinstance(app, Rota) else checked_stores(app),
            title=title,
            links=links or {},
            refresh=interval,
            max_wait=WaitLimits.parse(max_wait),
            max_pause=None if max_pause is None else to_duration(max_pause, "max_pause"),
            ignore=ignored_names(ignore),
        )
        apps = {"": app} if isinstance(app, Rota) else options.stores
        self._sites = {
            name: Site(**vars(options), name=name, app=each, redactor=Redactor(each.tasks, secret_words))
            for name, each in apps.items()
        }

    @cached_property
    def asgi(self) -> Callable[[Any, Any, Any], Awaitable[None]]:
        """The dashboard as an ASGI application. Requests run in threads, so they never block the event loop."""
        return _Asgi(cast(Any, self))

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        request = Request(environ, populate_request=False)
        request.max_content_length = request.max_form_memory_size = security.MAX_FORM_SIZE
        page = self._page(request)
        try:
            response = self._respond(page)
        except RequestEntityTooLarge:
            limit = f"{security.MAX_FORM_SIZE // 10**6} MB"
            response = page.error(413, "The form is too large", f"Nothing was changed. Go back, and send less than {limit}.")
        except HTTPException as error:
            message = error.description or ""
            if request.method == "POST" and page.access is None and error.code in (401, 403):
                message = f"{dropped_action(request.headers)} {message}"
            response = page.error(error.code or 500, error.name.capitalize(), message)
            response.headers.extend((name, value) for name, value in error.get_headers() if name != "Content-Type")
        except Exception:  # noqa: BLE001  # logged; the response still needs the security headers
            log.exception("the dashboard failed on %s %r", request.method, request.path)
            response = page.error(500, "Internal server error", "The dashboard failed. The server's log has the details.")
        finally:
            request.close()
        response.headers.update(security.HEADERS)
        response.headers.setdefault("Cache-Control", "no-store")
        return response(environ, start_response)

    def _page(self, request: Request) -> BasePage:
        if not self._options.stores:
            return Page(self._sites[""], request, request.path)
        name, path = store_path(request.path)
        return (
            Page(self._sites[name], request, path) if name in self._sites else StoresPage(self._options, request, self._sites)
        )

    def _respond(self, page: BasePage) -> Response:
        request = page.request
        # The static files are the package's own, and the pages that deny access need them too.
        if request.path.startswith("/static/") and request.method in ("GET", "HEAD"):
            return _static_file(request)
        security.check_host(request, self._hosts)
        decision = self._authorize(request)
        if isinstance(decision, Response):
            return _back_to_form(request, decision, self._origins)
        page.access = access_of(decision)
        if not request.environ.get("PATH_INFO") and request.script_root:
            return redirect(relative_root(request), 303)
        if not page.path:
            return redirect(page.url(), 303)
        if isinstance(page, Page) and request.method == "GET" and is_bare_action(page.path, request.query_string):
            section = page.path.split("/")[1]
            return page.redirect(section, "Nothing was changed, because no form was sent. Try again.", succeeded=False)
        view, arguments = (ROUTES if isinstance(page, Page) else STORES_ROUTES).bind("").match(page.path, request.method)
        if request.method not in ("GET", "HEAD"):
            security.check_same_origin(request, self._origins)
            if not page.access.can_change:
                raise Forbidden("Nothing was changed, because viewers have read-only access. Ask for the operator role.")
        try:
            if isinstance(page, Page) and request.headers.get("Rota-Refresh") == "ping":
                stores.require_available(page)
                return Response(status=204)
            if isinstance(page, Page) and page.store_name:
                if view is metrics.scrape:  # one endpoint serves all stores
                    raise NotFound
                if view is jobs.index and (elsewhere := stores.find_elsewhere(page, self._sites)):
                    return elsewhere
                stores.require_available(page)
            return cast(Response, view(page, **arguments))
        except RotaError as error:
            status, heading = next((status, heading) for kind, status, heading in _ERRORS if isinstance(error, kind))
            if not (isinstance(error, StoreError) and isinstance(page, Page) and request.method == "POST"):
                return page.error(status, heading, str(error))
            if view.apply in FORMS_WITHOUT_STORE:
                return FORMS_WITHOUT_STORE[view.apply](page, f"{heading}: {error}", status)
            return page.render(
                "error.html", live=False, status=status, code=status, heading=heading, message=str(error), again=page.to_repeat
            )


def _back_to_form(request: Request, decision: Response, trusted: Collection[str]) -> Response:
    """Send a user whose action is redirected to a login back to the action's page, or else return the `decision`.

    That page is redirected in turn, so the login returns to it, and not to an address that only takes forms.
    """
    if request.method != "POST" or decision.status_code not in (302, 303, 307) or not request.referrer:
        return decision
    try:
        security.check_same_origin(request, trusted)
    except Forbidden:
        return decision
    response = redirect(request.referrer, 303)
    report_after_login(response, request.headers)
    return response


def _static_file(request: Request) -> Response:
    try:
        kind = _TYPES.get(request.path.rpartition(".")[2], "text/plain")
        return send_from_directory(_STATIC, request.path.removeprefix("/static/"), request.environ, mimetype=kind)
    except ValueError:  # a null byte in the path
        raise NotFound from None
