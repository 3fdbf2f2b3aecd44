"""Converters for arrays, mappings and records."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec import UNSET, Raw

from rota._utils.lazy_modules import LazyModule
from rota.codec.converters.base import ANY, Native, check_exact_class, to_raw, user_code
from rota.codec.converters.converter import Converter, check_instance, wrong_type
from rota.codec.roundtrip import find_loss, roundtrip_error
from rota.codec.values import brief
from rota.errors import ArgumentsError, PayloadTooLarge

if TYPE_CHECKING:
    from rota.codec import orm_rows
    from rota.codec.json_schema import Schema, Schemas
else:
    orm_rows = LazyModule("rota.codec.orm_rows")

MAX_ITERATOR_ITEMS = 10_000_000
"""More items than fit into the default `max_payload`. An iterator that yields more is taken to be endless."""

RAW_ARRAY = Native(list[Raw])
RAW_OBJECT = Native(dict[str, Raw])


class Array(Converter):
    """Any number of items of one type. `item` converts each, unless `whole` can convert all of them as a list."""

    def __init__(self, accepts: type, build: Callable[[list[Any]], Any], item: Converter, whole: Native | None) -> None:
        self._accepts = accepts
        self._build = build
        self.item = item
        self.whole = whole

    def dump(self, value: Any, path: str) -> Any:
        fits = isinstance(value, self._accepts) or (isinstance(value, tuple) and self._build is list)
        if not fits or isinstance(value, str | bytes):
            raise wrong_type(value, self._accepts.__name__, path)
        items = read_items(value, path)
        if self.whole is not None:
            return self.whole.dump(items, path)
        return [self.item.dump(item, f"{path}[{index}]") for index, item in enumerate(items)]

    def load(self, raw: Raw, path: str) -> Any:
        if self.whole is not None:
            items = self.whole.load(raw, path)
        else:
            items = [self.item.load(item, f"{path}[{index}]") for index, item in enumerate(RAW_ARRAY.load(raw, path))]
        with user_code(path, "building the collection"):
            return self._build(items)

    def json_schema(self, schemas: Schemas) -> Schema:
        return {"type": "array", "items": self.item.json_schema(schemas)}


def read_items(value: Iterable[Any], path: str) -> list[Any]:
    """Return the items of an iterable. This consumes an iterator."""
    with user_code(path, "iterating over it"):
        items = list(islice(value, MAX_ITERATOR_ITEMS + 1) if isinstance(value, Iterator) else value)
    if isinstance(value, Iterator) and len(items) > MAX_ITERATOR_ITEMS:
        raise PayloadTooLarge(f"{path} yields more than {MAX_ITERATOR_ITEMS:,} items: pass a finite iterable")
    return items


class Tuple(Converter):
    """A tuple or a named tuple. Its last `optional` items have defaults, or the one at `repeated` occurs 0 to n times."""

    def __init__(self, cls: type, items: Sequence[Converter], optional: int = 0, repeated: int | None = None) -> None:
        self.repeated = repeated
        self.cls = cls
        self.items = items
        self.optional = optional

    def dump(self, value: Any, path: str) -> list[Any]:
        check_instance(value, self.cls, path)
        return [converter.dump(item, at) for converter, item, at in self._pair(value, path)]

    def load(self, raw: Raw, path: str) -> Any:
        items = [converter.load(item, at) for converter, item, at in self._pair(RAW_ARRAY.load(raw, path), path)]
        return tuple(items) if self.cls is tuple else self.cls(*items)

    def json_schema(self, schemas: Schemas) -> Schema:
        items = [item.json_schema(schemas) for item in self.items]
        if self.repeated is not None:
            return {"type": "array", "items": {"anyOf": items}, "minItems": len(items) - 1}
        lengths = {"minItems": len(items) - self.optional, "maxItems": len(items)}
        return {"type": "array", "prefixItems": items, "items": {}} | lengths

    def _pair(self, items: Sequence[Any], path: str) -> list[tuple[Converter, Any, str]]:
        converters = list(self.items)
        if (at := self.repeated) is not None:
            converters[at : at + 1] = [converters[at]] * (len(items) - len(converters) + 1)
        if not len(converters) - self.optional <= len(items) <= len(converters):
            raise ArgumentsError(f"{path}: expected {len(converters)} items, got {len(items)}")
        return [(converters[index], item, f"{path}[{index}]") for index, item in enumerate(items)]


class Map(Converter):
    """A mapping. `keys` converts a dict of its keys to `Raw` values; if msgspec cannot, `key` converts each to a string."""

    def __init__(self, build: Callable[[dict[Any, Any]], Any], key: Converter, keys: Native | None, item: Converter) -> None:
        self._build = build
        self._key = key
        self._keys = keys
        self.item = item

    def dump(self, value: Any, path: str) -> dict[Any, Any]:
        check_instance(value, Mapping, path)
        if self._keys is not None:
            self._keys.dump(dict.fromkeys(value, _NULL), path)
        dumped = {self._dump_key(key, path): self.item.dump(item, f"{path}[{brief(key)}]") for key, item in value.items()}
        if len(dumped) != len(value):
            raise ArgumentsError(f"{path} has different keys with the same JSON form: pass a list of pairs instead")
        return dumped

    def load(self, raw: Raw, path: str) -> Any:
        entries = (self._keys or RAW_OBJECT).load(raw, path).items()
        return self._build({self._load_key(key, path): self.item.load(item, f"{path}[{brief(key)}]") for key, item in entries})

    def json_schema(self, schemas: Schemas) -> Schema:
        return {"type": "object", "additionalProperties": self.item.json_schema(schemas)}

    def _dump_key(self, key: object, path: str) -> object:
        if self._keys is not None:
            return key
        at = f"{path}[key {brief(key)}]"
        text = ANY.load(to_raw(self._key.dump(key, at), at), at)
        if not isinstance(text, str):
            raise ArgumentsError(f"{at} is not stored as a string, as JSON's keys must be: pass a list of pairs instead")
        return text

    def _load_key(self, key: object, path: str) -> object:
        return key if self._keys is not None else self._key.load(to_raw(key, path), f"{path}[key {brief(key)}]")


class WholeMap(Converter):
    """Any mapping, where msgspec supports the keys and values but would accept only a dict."""

    def __init__(self, build: Callable[[dict[Any, Any]], Any], whole: Native) -> None:
        self._build = build
        self.whole = whole

    def dump(self, value: Any, path: str) -> Raw:
        return self.whole.dump(dict(value.items()) if isinstance(value, Mapping) else value, path)

    def load(self, raw: Raw, path: str) -> Any:
        return self._build(self.whole.load(raw, path))

    def json_schema(self, schemas: Schemas) -> Schema:
        return self.whole.json_schema(schemas)


class Field(NamedTuple):
    """A field of a record."""

    name: str
    key: str
    """Its name in JSON."""
    argument: str | None
    """Its name in the constructor, or `None` if it is set afterwards."""
    required: bool
    converter: Converter


class Record(Converter):
    """A dataclass, attrs class, `msgspec.Struct` or `TypedDict`. Unknown keys are ignored on load, as msgspec does."""

    def __init__(self, cls: type, fields: Sequence[Field]) -> None:
        self.cls = cls
        self.fields = fields
        self._is_dict = issubclass(cls, dict)

    def dump(self, value: Any, path: str) -> dict[str, Any]:
        if self._is_dict:
            check_instance(value, dict, path)
            if unknown := value.keys() - {field.name for field in self.fields}:
                raise ArgumentsError(f"{path} has the key {brief(unknown.pop())}, which {self.cls.__name__} lacks: remove it")
            given = dict(value)
        else:
            check_exact_class(value, self.cls, path)
            given = {field.name: item for field in self.fields if (item := getattr(value, field.name, UNSET)) is not UNSET}
        dumped = {
            field.key: field.converter.dump(given[field.name], f"{path}.{field.name}")
            for field in self.fields
            if field.name in given
        }
        rebuilt = self._build(given, path)  # the constructor may reject or change values
        if not self._is_dict:
            for name, item in given.items():
                other = getattr(rebuilt, name, None)
                if other is not item and (loss := find_loss(item, other, f"{path}.{name}")):
                    raise roundtrip_error(loss)
        orm_rows.warn_if_row_class(self.cls, path)
        return dumped

    def load(self, raw: Raw, path: str) -> Any:
        found = RAW_OBJECT.load(raw, path)
        values = {
            field.name: field.converter.load(found[field.key], f"{path}.{field.name}")
            for field in self.fields
            if field.key in found
        }
        return self._build(values, path)

    def json_schema(self, schemas: Schemas) -> Schema:
        return {
            "title": self.cls.__name__,
            "type": "object",
            "properties": {field.key: field.converter.json_schema(schemas) for field in self.fields},
            "required": [field.key for field in self.fields if field.required],
        }

    def _build(self, values: dict[str, Any], path: str) -> Any:
        for field in self.fields:
            if field.required and field.name not in values:
                raise ArgumentsError(f"{path}: object missing required field `{field.key}`; pass a value of the annotated type")
        present = [field for field in self.fields if field.name in values]
        with user_code(path, f"{self.cls.__qualname__}(…)"):
            record = self.cls(**{field.argument: values[field.name] for field in present if field.argument is not None})
            for field in present:
                if field.argument is None:
                    object.__setattr__(record, field.name, values[field.name])
        return record


_NULL = Raw(b"null")
