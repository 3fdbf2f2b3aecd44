"""The Prometheus collector of an app, and its text exposition."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from importlib.resources import files
from types import ModuleType
from typing import TYPE_CHECKING

from rota.admin.several_stores import check_exists, read_each
from rota.app import Rota
from rota.app.named_stores import checked_stores
from rota.errors import ConfigError, DriverMissing, NotSupported, RotaError, StoreError
from rota.metrics.snapshot import Snapshot, read_snapshot

if TYPE_CHECKING:
    from prometheus_client import CollectorRegistry, Metric

log = logging.getLogger("rota")

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
STORE_TIMEOUT = 5.0
"""Seconds after which one of several stores counts as down. Prometheus gives up on the whole scrape after ten."""


def exposition(app: Rota | Mapping[str, Rota]) -> tuple[bytes, str]:
    """Return the app's metrics in the Prometheus text format, and the content type to serve them with.

    If the store cannot be read, the error is logged and `rota_up` is 0. Raises `DriverMissing` without the `metrics` extra.

    With a dict of names and apps, every series has a `store` label. The stores are read in parallel, and one that does not
    exist or gives no reply within five seconds has `rota_up` 0.

    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> job = app.send("shop.send_receipt", 42)
    >>> body, content_type = exposition(app)
    >>> b'rota_queue_demand{queue="default"} 1.0' in body
    True
    >>> b'rota_up{store="orders"} 1.0' in exposition({"orders": app})[0]
    True
    >>> app.close()
    """
    return client_library().generate_latest(registry_of(Collector(app))), CONTENT_TYPE


class Collector:
    """Adds an app's metrics to a `prometheus_client` registry of your own. It reads the store at each scrape.

    Like `exposition`, it also takes a dict of names and apps.

    >>> from prometheus_client import CollectorRegistry
    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> registry = CollectorRegistry()
    >>> registry.register(Collector(app))
    >>> registry.get_sample_value("rota_up")
    1.0
    >>> app.close()
    """

    def __init__(self, app: Rota | Mapping[str, Rota]) -> None:
        client_library()
        if not isinstance(app, Rota | Mapping):
            raise ConfigError(f"metrics need an app, not {type(app).__name__}: pass your Rota instance")
        self._source = app if isinstance(app, Rota) else checked_stores(app)
        if any(each.eager for each in ([app] if isinstance(app, Rota) else app.values())):
            raise NotSupported("eager mode has no store to read metrics from: use an app without eager=True")

    def describe(self) -> list[Metric]:
        """Describe nothing, so that registering the collector does not access the store."""
        return []

    def collect(self) -> list[Metric]:
        """Read the store and return the metric families."""
        from rota.metrics.families import families, families_by_store

        if not isinstance(self._source, Rota):
            return families_by_store(_read_all(self._source))
        try:
            snapshot = self._read(self._source)
        except StoreError as error:
            log.warning("metrics cannot be read from the store, so rota_up is 0: %s", error)
            snapshot = None
        return list(families(snapshot))

    def _read(self, app: Rota) -> Snapshot:
        return read_snapshot(app)


class ExistingStoreCollector(Collector):
    """Reports a missing store as down instead of creating it, so that a mistyped URL does not look like an idle deployment."""

    def _read(self, app: Rota) -> Snapshot:
        check_exists(app)
        return super()._read(app)


def _read_all(apps: Mapping[str, Rota]) -> dict[str, Snapshot | None]:
    found = read_each(apps, lambda name: read_snapshot(apps[name]), purpose="metrics", timeout=STORE_TIMEOUT)
    for name, result in found.items():
        if isinstance(result, RotaError):
            log.warning("metrics cannot be read from the store %s, so its rota_up is 0: %s", name, result)
    return {name: None if isinstance(result, RotaError) else result for name, result in found.items()}


def alert_rules() -> str:
    """Return the bundled Prometheus alert rules as YAML.

    >>> "alert: RotaStoreDown" in alert_rules()
    True
    """
    return files("rota.metrics").joinpath("alerts.yml").read_text(encoding="utf-8")


def registry_of(collector: Collector) -> CollectorRegistry:
    """Return a registry with only this collector."""
    registry: CollectorRegistry = client_library().CollectorRegistry()
    registry.register(collector)
    return registry


def client_library() -> ModuleType:
    """Import `prometheus_client`. Raises `DriverMissing`."""
    try:
        import prometheus_client
    except ImportError as error:
        raise DriverMissing("metrics need prometheus-client: pip install 'rota[metrics]'") from error
    return prometheus_client
