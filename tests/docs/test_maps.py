"""The maps of the code name only modules and packages that exist."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[2]
SOURCE = ROOT / "src" / "rota"
CONTRIBUTING = ROOT / "CONTRIBUTING.md"
PATH = r"\w[\w/*]*(?:\.py|/)"


def exists(folder: Path, name: str) -> bool:
    return any(folder.glob(name)) or (folder / f"{name}.py").exists()


def names_in_layout() -> Iterator[tuple[Path, str]]:
    layout = CONTRIBUTING.read_text("utf-8").split("```\nsrc/rota/\n")[1].split("```")[0]
    for package, description in re.findall(r"^  (\S+) +(.*)", layout, re.MULTILINE):
        yield SOURCE, package
        for name in re.findall(rf" ({PATH})(?!\w)", f" {description}"):
            yield SOURCE / package, f"**/{name}"


def test_each_module_of_the_layout_is_in_its_folder() -> None:
    assert [name for folder, name in names_in_layout() if not exists(folder, name)] == []


def test_each_path_in_the_text_is_part_of_a_real_path() -> None:
    files = [file for folder in ("src", "tests", "docs") for file in (ROOT / folder).rglob("*.py")]
    files += ROOT.glob("*.py")
    paths = "\n".join(f"/{file.relative_to(ROOT).as_posix()}" for file in files)
    text = "\n".join(page.read_text("utf-8") for page in (CONTRIBUTING, ROOT / "ARCHITECTURE.md", ROOT / "tests/README.md"))
    named = set(re.findall(f"`({PATH})`", text)) - {"dist/"}
    assert {name for name in named if f"/{name}" not in paths} == set()
