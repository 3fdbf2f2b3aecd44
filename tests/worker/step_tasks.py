"""An isolated task whose step hangs."""

import time

from rota import Rota, current_job

isolated_app = Rota()


def timing_out(hang) -> str:
    try:
        return current_job().using(max_attempts=2, retry=0, timeout=0.05).step("ship", hang)
    except TimeoutError as error:
        return current_job().step("refund", str, str(error))


@isolated_app.task(isolated=True, keep_result=True, max_attempts=1)
def hanging() -> str:
    return timing_out(lambda: time.sleep(600))
