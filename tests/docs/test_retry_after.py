"""The guide to rate limits reads both forms of `Retry-After`."""

import re
import time
from email.utils import formatdate
from pathlib import Path

GUIDE = Path(__file__).parents[2] / "docs/tasks/limits.md"


def test_the_guide_parses_retry_after_as_seconds_and_as_a_date():
    code = "".join(re.findall(r"```python\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL))
    names = {"__name__": "tasks"}
    exec(code.replace("sqlite:///jobs.db", "memory://"), names)
    with names["app"], names["crm"]:
        wait = names["seconds_to_wait"]
        assert [wait(text) for text in ("3", "", "soon", "Wed, 21 Oct 2015 07:28:00 GMT")] == [3, 60, 60, 1]
        assert 80_000 < wait(formatdate(time.time() + 86_400, usegmt=True)) <= 86_400
