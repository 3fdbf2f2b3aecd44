"""Notification targets and the dead man's switch. Their URLs are secrets, so no error or log line quotes them."""

from __future__ import annotations

import logging
import re
import sys
from hashlib import sha256
from typing import Any, cast
from urllib.parse import parse_qs, quote, unquote, urlsplit

from rota._introspection.private_parts import require
from rota.admin.health.alerts.messages import Message
from rota.codec.text import one_line
from rota.errors import ConfigError, DriverMissing

try:
    import apprise
    import requests
    from apprise.conversion import convert_between
except ImportError as error:
    raise DriverMissing("alerts need Apprise: pip install 'rota[alerts]'") from error

_TIMEOUT = 10.0
_LIBRARY_LOGGERS = ("apprise", "urllib3", "requests_oauthlib", "oauthlib")
_ALWAYS_MARKDOWN = ("Discord", "Guilded", "Mattermost")
"""Services that render Markdown in what Apprise sends as plain text."""
_LINK_OR_MARKDOWN = re.compile(r"(?m)^https?://\S+$|([\\*_~|`])")
_INCIDENT_KEYS = {
    "firehydrant": "dedup",
    "goalert": "dedup",
    "ilert": "dedup",
    "incidentio": "dedup",
    "jira": "alias",
    "opsgenie": "alias",
    "opsimate": "dedup",
    "pagerduty": "dedup",
    "pagertree": "thirdparty",
    "signl4": "external_id",
    "splunk": "entity_id",
    "squadcast": "dedup",
}
"""The URL schemes of services that keep incidents, and the attribute of each plugin that identifies an incident."""
_CLOSED_BY_ALIAS = {"jira": "JIRA_API_LOOKUP", "opsgenie": "OPSGENIE_API_LOOKUP"}
"""The services whose incidents Rota closes with a request of its own.

Their plugins close only the incidents that the same process opened, and otherwise report success without a request. Each value
names the table of API addresses in the plugin's module.
"""
_NEVER_RESOLVED = ("betterstack", "github", "spike", "taskade", "vikunja", "xmatters")
"""The plugins that open an incident, an issue or a task with every message, and cannot close one."""
_RESOLVING_ACTIONS = ("map", "resolve", "recovery", "close", "delete")
_PRIORITIES = {"failure": 1, "warning": 3}
"""The priority of each kind of message in Opsgenie and Jira, where P1 is the highest.

Apprise's names for these priorities are in the reverse order.
"""
_USABLE_LENGTH = 0.8
"""The share of a service's length limit that a message may fill. The rest is for the service's own escaping."""
_UNRECOGNISED_PING = re.compile(rb'OK \((not found|rate limited)\)|\s*\{\s*"ok"\s*:\s*false')
"""How Healthchecks and Uptime Kuma reply, with status 200, to a ping that they ignore."""


class DeliveryFailed(Exception):
    """A message or ping was not accepted. The text has no part of the URL."""


class Target:
    """A service that Apprise delivers to."""

    def __init__(self, url: str, number: int) -> None:
        """Raises `ConfigError` if Apprise cannot use the URL."""
        try:
            service = apprise.Apprise.instantiate(url, apprise.AppriseAsset(app_id="Rota", app_desc="Rota", async_mode=False))
        except ValueError:  # its parsers raise it for some malformed URLs
            service = None
        if service is None:
            raise ConfigError(
                f"notification URL {number} is not valid: check it against Apprise's format for the service, "
                "and percent-encode special characters in a password"
            )
        if service.overflow_mode == apprise.OverflowMode.UPSTREAM:
            service.overflow_mode = apprise.OverflowMode.TRUNCATE  # the service would reject a long message on every retry
        self.label = f"target {number} ({service.service_name})"
        self.key = sha256(url.encode(errors="replace")).hexdigest()[:16]
        """Identifies the target in the state file."""
        self._url = url
        plain = service.resolve_format(apprise.NotifyFormat.TEXT) == apprise.NotifyFormat.TEXT
        self._escape = plain and str(service.service_name) in _ALWAYS_MARKDOWN
        self._apprise = apprise.Apprise(service)
        self._service = cast("Any", service)
        self._scheme = _scheme(service)
        only_opens = self._scheme in _NEVER_RESOLVED and not _only_appends(service)
        self.is_pager = only_opens or self._scheme in _INCIDENT_KEYS
        """Whether the service keeps incidents, so that it needs a message of its own for each problem."""
        self.resolves = not only_opens
        """Whether the service is told that a problem has ended.

        In a service that cannot resolve incidents, that message would open a second incident. For a service in
        `_INCIDENT_KEYS`, the URL's `action` decides, as set below.
        """
        self._sets_priority = self._scheme in _CLOSED_BY_ALIAS and "priority" not in parse_qs(url.partition("?")[2].lower())
        if self._scheme in _INCIDENT_KEYS:
            require(service, _INCIDENT_KEYS[self._scheme], "action", library="Apprise", purpose="merge and resolve incidents")
            self._prefix = getattr(service, _INCIDENT_KEYS[self._scheme]) or "rota"
            has_default_action = self._service.action == service.template_args["action"]["default"]
            if has_default_action:
                self._service.action = "map"  # a message of the kind `success` resolves the incident, and any other triggers it
            self.resolves = self._service.action in _RESOLVING_ACTIONS
        if self._scheme in _CLOSED_BY_ALIAS:
            module = sys.modules[type(service).__module__]
            table = _CLOSED_BY_ALIAS[self._scheme]
            require(module, table, library="Apprise", purpose="close incidents")
            require(service, "apikey", "mapping", "priority", "region_name", library="Apprise", purpose="close incidents")
            self._api = getattr(module, table)[self._service.region_name]

    def fits(self, message: Message) -> bool:
        """Return whether the service takes the whole message."""
        service, plain = self._service, apprise.NotifyFormat.TEXT
        text = f"{message.title}\n{self._body(message)}"
        if 0 < service.body_max_line_count <= text.count("\n"):
            return False
        sent = convert_between(plain, service.resolve_format(plain), text)  # type: ignore[no-untyped-call]
        return bool(len(sent) <= _USABLE_LENGTH * service.body_maxlen)

    def send(self, message: Message, incident: str = "") -> None:
        """Raises `DeliveryFailed`. A pager opens the `incident`, or resolves it if the message's kind is `success`."""
        if self._sets_priority:
            self._service.priority = _PRIORITIES.get(message.kind, _PRIORITIES["warning"])
        if self._scheme in _INCIDENT_KEYS:
            key = f"{self._prefix}-{incident}"
            setattr(self._service, _INCIDENT_KEYS[self._scheme], key)
            if self._scheme in _CLOSED_BY_ALIAS and self._action(message) == "close":
                self._close(key, message)
                return
        reasons: list[str] = []
        if not self._apprise.notify(
            self._body(message),
            f"{message.title} ({message.subject})" if self.is_pager and message.subject else message.title,
            message.kind,
            body_format=apprise.NotifyFormat.TEXT,  # Apprise escapes it for services that take HTML or Markdown
            log_callback=lambda entry, _: reasons.append(entry.message),
            log_level=logging.WARNING,
        ):
            raise DeliveryFailed(_masked(reasons[0], self._url) if reasons else "Apprise gives no reason")

    def _body(self, message: Message) -> str:
        return _escape_markdown(message.body) if self._escape else message.body

    def _action(self, message: Message) -> object:
        service = self._service
        return service.mapping[apprise.NotifyType(message.kind)] if service.action == "map" else service.action

    def _close(self, alias: str, message: Message) -> None:
        service = self._service
        try:
            response = requests.post(
                f"{self._api}/{quote(alias, safe='')}/close",
                params={"identifierType": "alias"},
                json={"source": "Rota", "note": message.body},
                headers={"Authorization": f"GenieKey {service.apikey}"},
                verify=service.verify_certificate,
                timeout=_TIMEOUT,
            )
        except (OSError, ValueError) as error:
            raise DeliveryFailed(type(error).__name__) from None
        if not response.ok:
            raise DeliveryFailed(f"HTTP status {response.status_code}")


class Ping:
    """A dead man's switch: a URL whose service raises an alarm when the requests stop."""

    def __init__(self, url: str) -> None:
        """Raises `ConfigError` if it is not an HTTP URL."""
        try:
            requests.Request("GET", url).prepare()
            valid = urlsplit(url).scheme in ("http", "https") and len(url.split()) == 1
        except ValueError:
            valid = False
        if not valid:
            raise ConfigError("the ping URL is not valid: pass one URL that starts with https:// or http://")
        self._url = url

    def send(self) -> None:
        """Raises `DeliveryFailed`."""
        try:
            with requests.get(self._url, timeout=_TIMEOUT, stream=True) as response:
                if not response.ok:
                    raise DeliveryFailed(f"HTTP status {response.status_code}")
                if _UNRECOGNISED_PING.match(next(response.iter_content(64), b"")):
                    raise DeliveryFailed("the service ignored it: check the URL, and how often the service accepts a ping")
        except (OSError, ValueError) as error:
            raise DeliveryFailed(type(error).__name__) from None


def hide_library_logs() -> None:
    """Keep the records of Apprise and its HTTP libraries, which quote URLs, from the app's log handlers.

    It is never undone, because a thread may still be sending while the process exits.
    """
    for logger in map(logging.getLogger, _LIBRARY_LOGGERS):
        logger.propagate, logger.handlers = False, [logging.NullHandler()]


def _scheme(service: Any) -> str:
    """Return the URL scheme under which this module lists the service, or an empty string. A service may have several."""
    schemes: list[str] = []
    for declared in (service.protocol, service.secure_protocol):
        if declared:
            schemes += [declared] if isinstance(declared, str) else declared
    return next((scheme for scheme in schemes if scheme in _INCIDENT_KEYS or scheme in _NEVER_RESOLVED), "")


def _only_appends(service: object) -> bool:
    """Return whether a service in `_NEVER_RESOLVED` is set up to append each message to something, instead of opening an item.

    That is so if the URL names Better Stack's logs, an existing issue of GitHub, or only existing tasks of Vikunja.
    """
    if _scheme(service) == "vikunja":
        return all(kind == "task" for kind, _ in cast("Any", service).targets)
    return getattr(service, "mode", None) == "logs" or getattr(service, "number", None) is not None


def _escape_markdown(body: str) -> str:
    """Escape all but the lines that are links to the dashboard."""
    return _LINK_OR_MARKDOWN.sub(lambda found: f"\\{found[1]}" if found[1] else found[0], body)


def _masked(text: str, url: str) -> str:
    """Replace each word of the text that is in the URL: any part after the scheme may be the secret."""
    rest = url.partition("://")[2]
    secret = set(re.findall(r"[^\W_]+", f"{rest} {unquote(rest)}".lower()))
    return one_line(re.sub(r"[^\W_]+", lambda word: "*" if word[0].lower() in secret else word[0], text))
