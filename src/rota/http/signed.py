"""Requests that come with a signed link, and the page on which a person confirms one."""

from __future__ import annotations

import json
from html import escape
from urllib.parse import unquote_plus

from starlette.responses import HTMLResponse, Response
from starlette.types import Scope

from rota.errors import RotaError
from rota.http import follow, signal_routes
from rota.http.access import Grant
from rota.http.context import Context
from rota.http.links import PARAMETER, Links, SignedLink, verify
from rota.http.problems import HttpError
from rota.http.routes import View

SIGNATURE = "rota.signature"
"""The key of the scope that has a request's signature."""
_USER = "signed link"
_PAGE = """<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="robots" content="noindex">
<title>{title}</title>
<style>body {{ font: 1.1rem/1.5 system-ui; max-width: 36rem; margin: 3rem auto; padding: 0 1rem }}</style>
<main><h1>{title}</h1><p>{text}</p>{form}</main>
</html>
"""
_FORM = '<form method="post"><button>Confirm</button></form>'
_HEADERS = {
    "Referrer-Policy": "no-referrer",
    "Content-Security-Policy": "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'",
}


def take_signature(scope: Scope) -> None:
    """Move the signature out of the query. The scope is changed in place, because the server writes its access log from it."""
    parts = scope["query_string"].split(b"&")
    prefix = f"{PARAMETER}=".encode()
    if found := [part for part in parts if part.startswith(prefix)]:
        scope[SIGNATURE] = unquote_plus(found[-1].removeprefix(prefix).decode("latin-1"))
        scope["query_string"] = b"&".join(part for part in parts if not part.startswith(prefix))


def admit(links: Links | None, scope: Scope, view: View) -> tuple[View, Grant, SignedLink]:
    """Check a request's signature against its route and path, and return what serves it."""
    signature, parameters = scope[SIGNATURE], scope["path_params"]
    if view in (follow.get, follow.events):
        return view, Grant(_USER, actions=["read"]), verify(links, signature, parameters["id"], None)
    if view is signal_routes.send_signal:
        return _signal, Grant(_USER, actions=["signal"]), verify(links, signature, parameters["id"], parameters["name"])
    raise HttpError(403, "this link is not valid for this request")


def refusal(error: HttpError) -> Response:
    """Return a problem as a page."""
    response = _page("Nothing was sent" if error.status < 500 else "Try again", error.detail, status=error.status)
    response.headers.update(error.headers or {})
    return response


async def _signal(context: Context) -> Response:
    request = context.request
    value = context.signed_link.value if context.signed_link else None
    if request.method != "POST":
        if value is None:
            raise HttpError(405, "send the signal's value to this link by POST", {"Allow": "POST"})
        return _page("Confirm your answer", f"{request.path_params['name']}: {value.decode()}", _FORM)
    try:
        response = await signal_routes.send_signal(context)
    except RotaError as error:
        problem = HttpError.of(error)
        raise (HttpError(409, "the job has already finished") if problem.status == 409 else problem) from None
    if "text/html" not in request.headers.get("accept", "") or value is None:
        return response
    outcome = json.loads(bytes(response.body))
    if outcome["sent"]:
        return _page("Thank you", "Your answer was sent.")
    if outcome["late"]:
        return _page("The time was over", "Your answer is kept, and counts only if the question is asked again.")
    return _page("Nothing was sent", "This was already answered.")


def _page(title: str, text: str, form: str = "", status: int = 200) -> Response:
    return HTMLResponse(_PAGE.format(title=title, text=escape(text), form=form), status, _HEADERS)
