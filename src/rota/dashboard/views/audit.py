"""The audit log."""

from __future__ import annotations

from werkzeug.wrappers import Response

from rota.dashboard import forms
from rota.dashboard.page import Page

_PAGE_SIZE = 50


def index(page: Page) -> Response:
    before = forms.integer(page.request.args, "before")
    records = page.app.audit_log(limit=_PAGE_SIZE + 1, before=before) if page.has_history else []
    return page.render("audit.html", records=records[:_PAGE_SIZE], more=len(records) > _PAGE_SIZE, is_first_page=before is None)
