"""The Prometheus endpoint."""

from __future__ import annotations

from werkzeug.wrappers import Response

from rota.dashboard.page import BasePage, Page
from rota.errors import ConfigError
from rota.metrics import exposition


def scrape(page: BasePage) -> Response:
    try:
        body, content_type = exposition(page.app if isinstance(page, Page) else page.site.stores)
    except ConfigError as error:
        return Response(f"{error}\n", 501, mimetype="text/plain")
    return Response(body, content_type=content_type)
