"""A batch that an isolated process can import."""

import time

from rota import Rota

app = Rota("memory://")


@app.batch(size=4, wait=3600, isolated=True, timeout=0.3, retry=0, max_attempts=2, keep_result=True)
def invert(numbers: list[int]) -> list[float | Exception]:
    if min(numbers) < 0:
        time.sleep(600)
    return [1 / number if number else ValueError("zero") for number in numbers]
