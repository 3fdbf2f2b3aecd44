"""Keeps Alembic's autogenerate from dropping or altering Rota's tables. Alembic 1.18 and newer load this by themselves."""

from __future__ import annotations

from collections.abc import Iterator
from types import ModuleType
from typing import TYPE_CHECKING, Any

from rota.stores.sql.migrate import all_tables

if TYPE_CHECKING:
    from alembic.autogenerate.api import AutogenContext
    from alembic.operations.ops import UpgradeOps
    from alembic.runtime.plugins import Plugin
    from alembic.util import PriorityDispatchResult

__all__ = ["include_object"]


def include_object(object: Any, name: str | None, type_: str, reflected: bool, compare_to: Any) -> bool:
    """Return `False` for Rota's tables. With Alembic before 1.18, pass this to `context.configure` as `include_object`.

    >>> include_object(None, "rota_jobs", "table", True, None), include_object(None, "rota_shifts", "table", True, None)
    (False, True)
    """
    return not (type_ == "table" and name in all_tables())


def _hide_tables(context: AutogenContext, _: UpgradeOps) -> PriorityDispatchResult:
    """Keep Alembic from reading Rota's tables, and from logging that they were removed."""
    from alembic.util import PriorityDispatchResult

    if not hasattr(context, "run_name_filters"):  # it is undocumented, and `_remove_operations` still protects the tables
        return PriorityDispatchResult.CONTINUE
    is_included = context.run_name_filters

    def run_name_filters(name: str | None, type_: Any, parent_names: Any) -> bool:
        is_hidden = type_ == "table" and _is_ours(context, name, parent_names.get("schema_name"))
        return not is_hidden and is_included(name, type_, parent_names)

    context.run_name_filters = run_name_filters  # type: ignore[method-assign]
    return PriorityDispatchResult.CONTINUE


def _remove_operations(context: AutogenContext, upgrade: UpgradeOps) -> PriorityDispatchResult:
    """Remove the remaining operations on Rota's tables, as when the application has a model for one."""
    from alembic.util import PriorityDispatchResult

    upgrade.ops[:] = [
        each for each in upgrade.ops if not _is_ours(context, getattr(each, "table_name", None), getattr(each, "schema", None))
    ]
    return PriorityDispatchResult.CONTINUE


def _is_ours(context: AutogenContext, table: str | None, schema: str | None) -> bool:
    """In a schema without a store, a table with one of Rota's names is the application's."""
    return table in all_tables() and context.inspector.has_table("rota_migrations", schema=schema)


class _EntryPoint(ModuleType):
    """Both a module and a collection of modules, because Alembic expected the latter at first and now warns about it."""

    def __iter__(self) -> Iterator[ModuleType]:
        yield self

    def setup(self, plugin: Plugin) -> None:
        from alembic.util import DispatchPriority

        plugin.add_autogenerate_comparator(_hide_tables, "autogenerate", "rota", priority=DispatchPriority.FIRST)
        plugin.add_autogenerate_comparator(_remove_operations, "autogenerate", "rota", priority=DispatchPriority.LAST)


_plugin = _EntryPoint(__name__)
