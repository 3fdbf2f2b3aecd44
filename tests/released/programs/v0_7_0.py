"""A program written against 0.7.0. It adds a second app's retention, tenants and finished debounced jobs to that of 0.6.0."""

from __future__ import annotations

from released.programs import v0_6_0
from rota import Rota


class Program(v0_6_0.Program):
    def fill(self) -> dict[str, str]:
        """Also leave the finished job of an app with long periods, and the first tenant of the name `acme`."""
        from rota.stores.shared.tenants import store_tenants  # what `migrate_schemas` calls; only the release runs this

        ids = super().fill()
        self.app.resume("*")
        with Rota(self.app.url, clock=self.clock, keep_succeeded="3650d") as archive:
            archived = archive.task(name="archive", queue="archive")(lambda: None).enqueue()
            archive.declare()
            archive.drain(queues=["archive"], schedules=False)
        store_tenants(self.app.store, {"acme": "1"}, None)
        self.app.pause("*")
        return ids | {"archived": archived.id}
