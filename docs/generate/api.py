"""Render the API reference from signatures and docstrings.

Griffe reads the source without importing it, so the pages depend neither on the version of Python nor on what is installed.
The Markdown must mean the same on GitHub and on the site: it has no HTML, and no tables, whose cells escape `|` differently.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import griffe
from api_names import HIDDEN_CONSTRUCTORS, HIDDEN_MEMBERS, ONLY_MEMBERS, PAGES, Page
from blocks import anchor

SOURCE = Path(__file__).parents[2] / "src"
EXAMPLE = re.compile(r"^( *)>>> .*(?:\n.+)*", re.MULTILINE)
"""A doctest, which ends at the first blank line."""
ASYNC_INTRO = re.compile(r"^Async (?:version|variant) of `\w+`")
CONSTANT = re.compile(r"(?<![\w.'])_?[A-Z][A-Z_]+\b")
LITERAL = re.compile(r"[\d_.* ]+|'[^']*'")
LINE_LENGTH = 80
"""A longer signature gets a line for each parameter."""


def api_pages() -> dict[str, str]:
    """Return the text of each page by its file name."""
    reference = Reference()
    return {page.file: "\n\n".join(filter(None, reference.page(page))) + "\n" for page in PAGES}


class Reference:
    """Each method yields the paragraphs of one part of a page."""

    def __init__(self) -> None:
        package = griffe.load("rota", search_paths=[SOURCE], allow_inspection=False)
        self.objects: dict[str, griffe.Object] = {}
        self.links: dict[str, str] = {}
        """A link to each listed name, by the path at which it is defined."""
        self.method_links: dict[str, str] = {}
        """The same for each method of this page so far, because several classes can inherit one."""
        for page in PAGES:
            for path in page.names.split():
                found = _resolved(package[path.removeprefix("rota.")])
                self.objects[path] = found
                self.links[found.path] = f"[`{found.name}`]({page.file}#{anchor(self.heading(path))})"

    def heading(self, path: str) -> str:
        # Anchors ignore case, so an instance such as `never` must differ from its class by more than that.
        if self.objects[path].is_attribute:
            return f"`{path}` (constant)"
        return f"`{path}`"

    def page(self, page: Page) -> Iterator[str]:
        self.method_links.clear()
        paths = page.names.split()
        yield f"# {page.title}"
        yield page.introduction
        yield "On this page: " + ", ".join(self.links[self.objects[path].path].replace(page.file, "") for path in paths) + "."
        for path in paths:
            yield f"## {self.heading(path)}"
            found = self.objects[path]
            if isinstance(found, griffe.Class):
                yield from self.class_(path, found)
            elif isinstance(found, griffe.Function):
                yield _signature(found.name, found)
                yield _docstring(found)
            else:
                yield _docstring(found)

    def class_(self, path: str, cls: griffe.Class) -> Iterator[str]:
        constructor = _all_members(cls).get("__init__")
        parameters = []
        if isinstance(constructor, griffe.Function) and path not in HIDDEN_CONSTRUCTORS.split():
            parameters = [parameter.name for parameter in constructor.parameters]
            yield _signature(cls.name, constructor)
        yield _docstring(cls)

        listed_bases = [base for base in cls.mro() if base.path in self.links]
        if listed_bases:
            yield "Inherits from " + ", ".join(self.links[base.path] for base in listed_bases) + "."
        members = _members(path, cls, listed_bases)
        members = {name: each for name, each in members.items() if each.docstring or name not in parameters}

        brief = {name: each for name, each in members.items() if each.is_attribute and "\n\n" not in _docstring(each)}
        if brief:
            yield "Members:" if _is_enum(cls) else "Attributes:"
            yield "\n".join(_list_item(cls, each) for each in brief.values())
        headings = {name: f"`{cls.name}.{name}`" for name in members if name not in brief}
        if len(headings) > 8:
            yield "Methods: " + ", ".join(f"[`{name}`](#{anchor(heading)})" for name, heading in headings.items()) + "."
        for name, heading in headings.items():
            yield f"### {heading}"
            member = members[name]
            if member.path in self.method_links:
                yield f"The same as {self.method_links[member.path]}."
            else:
                self.method_links[member.path] = f"[{heading}](#{anchor(heading)})"
                yield from self.member(cls, member)

    def member(self, cls: griffe.Class, member: griffe.Object) -> Iterator[str]:
        if isinstance(member, griffe.Function):
            yield _signature(member.name, member)
        else:
            yield f"`{_declaration(cls, member)}`"
        yield _docstring(member)
        if variant := _async_form(cls, member):
            yield f"Async form: `{variant.name}`{_async_remarks(variant)}"


def _resolved(found: griffe.Object | griffe.Alias) -> griffe.Object:
    return found.final_target if isinstance(found, griffe.Alias) else found


@cache
def _all_members(cls: griffe.Class) -> dict[str, griffe.Object]:
    """Return the members with the inherited ones, which Griffe would look up again at every access."""
    return {name: _resolved(member) for name, member in cls.all_members.items()}


def _members(path: str, cls: griffe.Class, listed_bases: list[griffe.Class]) -> dict[str, griffe.Object]:
    """Return the members to show, without async forms and without those that a base shows."""
    everything = _all_members(cls)
    if path in ONLY_MEMBERS:
        return {name: everything[name] for name in ONLY_MEMBERS[path].split()}
    hidden = set(HIDDEN_MEMBERS.get(path, "").split())
    hidden |= {variant.name for member in everything.values() if (variant := _async_form(cls, member))}
    hidden |= {name for base in listed_bases for name in _all_members(base) if name not in cls.members}
    return {name: member for name, member in everything.items() if not name.startswith("_") and name not in hidden}


def _async_form(cls: griffe.Class, method: griffe.Object) -> griffe.Object | None:
    """Return the async twin of a method, unless that has a description of its own."""
    variant = _all_members(cls).get("await_" if method.name == "wait" else f"a{method.name}")
    if variant is None or not method.is_function:
        return None
    return variant if _async_remarks(variant).startswith((".", ",")) else None


def _async_remarks(variant: griffe.Object) -> str:
    return ASYNC_INTRO.sub("", _docstring(variant)) or "."


def _docstring(found: griffe.Object) -> str:
    if found.docstring is None:
        return ""
    return EXAMPLE.sub(r"\1```pycon\n\g<0>\n\1```", found.docstring.value)


def _is_enum(cls: griffe.Class) -> bool:
    return any(str(base).endswith("Enum") for base in cls.bases)


def _list_item(cls: griffe.Class, attribute: griffe.Object) -> str:
    item = f"- `{_declaration(cls, attribute)}`"
    if description := _docstring(attribute):
        item += ": " + " ".join(description.split())
    return item


def _declaration(cls: griffe.Class, attribute: griffe.Object) -> str:
    assert isinstance(attribute, griffe.Attribute)
    text = attribute.name
    if attribute.annotation is not None:
        text += f": {attribute.annotation}"
    # What `__init__` assigns is no default, and the value of a plain `Enum` is private.
    value = attribute.value
    if "StrEnum" in map(str, cls.bases) and value is not None:
        text += f" = {value.elements[0] if isinstance(value, griffe.ExprTuple) else value}"
    elif not _is_enum(cls) and "class-attribute" in attribute.labels and value is not None:
        text += f" = {_with_values(str(value), attribute.module)}"
    return text


def _signature(name: str, function: griffe.Function) -> str:
    start = f"async {name}" if "async" in function.labels else name
    end = "" if function.name == "__init__" or function.returns is None else f" -> {function.returns}"
    parameters = _parameters(function)
    text = f"{start}({', '.join(parameters)}){end}"
    if len(text) > LINE_LENGTH:
        text = "\n".join([f"{start}(", *(f"    {parameter}," for parameter in parameters), f"){end}"])
    # `py` is highlighted like `python`, but neither formatted by ruff nor run as an example.
    return f"```py\n{text}\n```"


def _parameters(function: griffe.Function) -> list[str]:
    """Return the parameters as they are written in a signature, with `/` and `*`, and without private ones."""
    kinds = griffe.ParameterKind
    by_kind: dict[griffe.ParameterKind | None, list[str]] = {kind: [] for kind in kinds}
    for parameter in function.parameters:
        if parameter.name in {"self", "cls"} or parameter.name.startswith("_"):
            continue
        text = parameter.name
        if parameter.annotation is not None:
            text += f": {parameter.annotation}"
        if parameter.default is not None and parameter.kind not in {kinds.var_positional, kinds.var_keyword}:
            text += f" = {_with_values(str(parameter.default), function.module)}"
        by_kind[parameter.kind].append(text)

    written = by_kind[kinds.positional_only]
    if written:
        written.append("/")
    written += by_kind[kinds.positional_or_keyword]
    if by_kind[kinds.var_positional]:
        written.append(f"*{by_kind[kinds.var_positional][0]}")
    elif by_kind[kinds.keyword_only]:
        written.append("*")
    written += by_kind[kinds.keyword_only]
    written += [f"**{text}" for text in by_kind[kinds.var_keyword]]
    return written


def _with_values(default: str, module: griffe.Module) -> str:
    """Replace each constant by its value, if that is a number or a string. A reader cannot look the constant up."""

    def value(name: re.Match[str]) -> str:
        member = module.members.get(name[0])
        if member is None or (isinstance(member, griffe.Alias) and not member.target_path.startswith("rota.")):
            return name[0]
        constant = _resolved(member)
        if not isinstance(constant, griffe.Attribute):
            return name[0]
        text = _with_values(str(constant.value), constant.module)
        return text if LITERAL.fullmatch(text) else name[0]

    return CONSTANT.sub(value, default)
