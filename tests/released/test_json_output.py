"""Each command's `--json` output keeps its released keys and values, and its exit status."""

from __future__ import annotations

import re
from typing import Any

import pytest

from released import FIRST, differences, recorded, run_module

pytestmark = pytest.mark.slow

GOLDEN = recorded("commands", FIRST)
FILLED_IN = {"jobs explain {held}": ["$.output.ahead was None and is 0"]}
"""The values that the first release left empty, by command."""
MAIL_IS_HIDDEN = re.compile(r"\S+\.kwargs\.message\.content was .* and is '\[redacted\]'")


@pytest.fixture(scope="module")
def outputs(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    return run_module("commands", cwd=tmp_path_factory.mktemp("commands"))


@pytest.mark.parametrize("line", GOLDEN)
def test_a_command_keeps_its_output(outputs: dict[str, Any], line: str) -> None:
    changed = [each for each in differences(GOLDEN[line], outputs[line]) if not MAIL_IS_HIDDEN.fullmatch(each)]
    assert changed == FILLED_IN.get(line, [])


def test_every_released_command_with_json_output_is_recorded() -> None:
    flags = recorded("flags", FIRST)
    commands = [name.removeprefix("rota ") for name, command in flags.items() if "--json" in command["flags"]]
    assert [name for name in commands if not any(line == name or line.startswith(f"{name} ") for line in GOLDEN)] == []


def test_the_comparison_allows_only_new_keys() -> None:
    old = {"jobs": [{"attempt": 1}]}
    assert differences(old, {"jobs": [{"attempt": 1, "new": 2}], "more": 3}) == []
    for jobs in ([], [{}], [{"attempt": 2}], [{"attempt": True}], None):
        assert len(differences(old, {"jobs": jobs})) == 1
