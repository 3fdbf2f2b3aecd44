"""Makes the package's description from the README, and gives the package its URLs.

A package index cannot resolve a relative link. The release workflow passes the addresses of the repository and the manual, and
links then lead to the release's tag. Any other build does not know those addresses, so it keeps only the text of such links.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface

RELATIVE_TARGET = r"\((?!\w+:)([^)\s]+)\)"
PICTURE = re.compile(r"!\[([^\]]*)\]" + RELATIVE_TARGET)
LINK = re.compile(r"\[([^\]]*)\]" + RELATIVE_TARGET)


class Metadata(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        text = Path(self.root, "README.md").read_text("utf-8")
        urls = {}
        if manual := os.environ.get("RELEASE_MANUAL_URL"):
            urls["Documentation"] = manual
        if repository := os.environ.get("RELEASE_REPOSITORY_URL"):
            tag = os.environ["RELEASE_TAG"]
            text = with_absolute_links(text, repository, tag)
            text = text.replace("pip install path/to/this/repository", "pip install rota")
            urls["Source"] = repository
            urls["Issues"] = f"{repository}/issues"
            urls["Changelog"] = f"{repository}/blob/{tag}/CHANGELOG.md"
        else:
            text = without_relative_links(text)
        metadata["readme"] = {"content-type": "text/markdown", "text": text}
        metadata["urls"] = urls


def with_absolute_links(text: str, repository: str, tag: str) -> str:
    text = PICTURE.sub(lambda found: f"![{found[1]}]({repository}/raw/{tag}/{found[2]})", text)
    return LINK.sub(lambda found: f"[{found[1]}]({repository}/blob/{tag}/{found[2]})", text)


def without_relative_links(text: str) -> str:
    return LINK.sub(r"\1", PICTURE.sub("", text))
