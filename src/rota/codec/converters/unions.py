"""The converter for unions whose members JSON alone cannot tell apart."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec import Raw

from rota.codec.converters.base import ANY, Unsupported, to_raw
from rota.codec.converters.containers import RAW_OBJECT, read_items
from rota.codec.converters.converter import Converter, wrong_type
from rota.codec.values import brief
from rota.errors import ArgumentsError, PayloadTooLarge

if TYPE_CHECKING:
    from rota.codec.json_schema import Schema, Schemas

TAG = "$type"


class Member(NamedTuple):
    """A member of a union."""

    name: str
    """Its tag, which is unique in the union."""
    cls: type | None
    """The class of its values, if there is one."""
    plain: bool
    """Whether its values are what JSON decodes to without an annotation."""
    keys: frozenset[str] | None
    """The JSON names of its fields, if it is a record or a model."""
    converter: Converter


class Union(Converter):
    """Stores a value as its member does, wrapped as `{"$type": name, "value": …}` if another member could claim it.

    JSON without a tag goes to the first member that accepts it: plain members first, and records that know all its keys before
    those that do not. What `dump` writes is read the same way whatever the order of the members.
    """

    def __init__(self, members: Sequence[Member]) -> None:
        self.members = sorted(members, key=lambda member: (not member.plain, member.plain and "float" in member.name))
        self._name = " | ".join(member.name for member in members)

    def dump(self, value: Any, path: str) -> Any:
        instance_of = [member for member in self.members if member.cls is not None and isinstance(value, member.cls)]
        instance_of.sort(key=lambda member: member.cls is not type(value))
        if isinstance(value, Iterator) and instance_of:
            value = read_items(value, path)  # a member that rejects it must not consume it
        errors = []
        # The others may accept it too, as `float` does an int.
        for member in instance_of + [member for member in self.members if member not in instance_of]:
            try:
                raw = to_raw(member.converter.dump(value, path), path)
            except PayloadTooLarge:
                raise
            except ArgumentsError as error:
                errors.append(error)
            else:
                return {TAG: member.name, "value": raw} if self._needs_tag(member, raw, path) else raw
        raise errors[0] if instance_of else wrong_type(value, self._name, path)

    def load(self, raw: Raw, path: str) -> Any:
        entries = _entries(raw, path)
        if entries.keys() == {TAG, "value"}:
            return self._tagged(ANY.load(entries[TAG], path), path).converter.load(entries["value"], path)
        reasons = []
        for member in sorted(self.members, key=lambda each: 0 if each.keys is None else len(entries.keys() - each.keys)):
            try:
                return member.converter.load(raw, path)
            except ArgumentsError as error:
                reasons.append(f"as {member.name}{str(error).removeprefix(path).partition('; pass ')[0]}")
        raise ArgumentsError(f"{path} matches no member of `{self._name}` ({'; '.join(reasons)})")

    def json_schema(self, schemas: Schemas) -> Schema:
        members = [member for member in self.members if not isinstance(member.converter, Unsupported)]
        forms = [member.converter.json_schema(schemas) for member in members]
        tagged = [
            {"type": "object", "properties": {TAG: {"const": member.name}, "value": form}, "required": [TAG, "value"]}
            | {"additionalProperties": False}
            for member, form in zip(members, forms, strict=True)
            if not member.plain and any(other is not member and other.name != "None" for other in members)
        ]
        return {"anyOf": forms + tagged} if forms else {}

    def _tagged(self, name: object, path: str) -> Member:
        for member in self.members:
            if member.name == name:
                return member
        raise ArgumentsError(f"{path} was stored as {brief(name)}, which is not in `{self._name}`: add it to the annotation")

    def _needs_tag(self, chosen: Member, raw: Raw, path: str) -> bool:
        if _entries(raw, path).keys() == {TAG, "value"}:
            return True
        if chosen.plain:
            return False
        others = [member for member in self.members if member is not chosen]
        if chosen.keys is not None and any(member.keys is not None for member in others):
            return True  # their fields may come to overlap in a later deploy
        return any(_accepts(member, raw, path) for member in others)


def _entries(raw: Raw, path: str) -> dict[str, Raw]:
    entries: dict[str, Raw] = RAW_OBJECT.load(raw, path) if bytes(memoryview(raw)[:1]) == b"{" else {}
    return entries


def _accepts(member: Member, raw: Raw, path: str) -> bool:
    try:
        member.converter.load(raw, path)
    except ArgumentsError:
        return False
    return True
