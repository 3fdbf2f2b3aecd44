"""A Griffe extension for the API pages: examples become code blocks, and async forms are named under their methods."""

from __future__ import annotations

import re
from typing import Any

import griffe

EXAMPLE = re.compile(r"^( *)>>> .*(?:\n.+)*", re.MULTILINE)
"""A doctest, which ends at the first blank line."""
ASYNC_INTRO = re.compile(r"^Async (?:version|variant) of `\w+`")


class ApiExtension(griffe.Extension):
    def on_instance(self, *, obj: griffe.Object, **kwargs: Any) -> None:
        if obj.docstring:
            obj.docstring.value = EXAMPLE.sub(r"\1```pycon\n\g<0>\n\1```", obj.docstring.value)

    def on_class_members(self, *, cls: griffe.Class, **kwargs: Any) -> None:
        for name, method in list(cls.members.items()):
            async_name = "await_" if name == "wait" else f"a{name}"
            variant = cls.members.get(async_name)
            if variant is None or not method.is_function or not method.docstring:
                continue
            remarks = ASYNC_INTRO.sub("", variant.docstring.value) if variant.docstring else "."
            if not remarks.startswith((".", ",")):  # a description of its own
                continue
            method.docstring.value += f"\n\nAsync form: `{async_name}`{remarks}"
            cls.del_member(async_name)
