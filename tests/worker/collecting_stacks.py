"""A program that reads the stack of a busy thread while the garbage collector runs as often as it can."""

import gc
import os
import threading
import time

from rota.execution.stacks import gc_paused, jobs_in_executors, stack_of
from rota.worker.runners.loop_watchdog import find_blocker


def descend(depth):
    return descend(depth - 1) if depth else time.sleep(0.0001)


def work():
    while True:
        descend(400)
        time.sleep(0.00001)


def finalize(*_):
    """Do what finalizers do: take the lock of the interpreter's list of threads, and let other threads run."""
    threading.local()
    time.sleep(0.00001)


def read():
    for _ in range(20):
        stack_of("job", busy)
        jobs_in_executors()
        find_blocker(busy, [])


busy = threading.Thread(target=work, daemon=True)
busy.start()
gc.callbacks.append(finalize)
gc.set_threshold(1)
other = threading.Thread(target=read)
other.start()
read()
other.join()
gc.callbacks.clear()
assert gc.isenabled()

with gc_paused:
    jobs_in_executors()
    assert not gc.isenabled(), "one reader's end resumed the collector under another"
    if (child := os.fork()) == 0:
        os._exit(not gc.isenabled())
assert os.waitpid(child, 0)[1] == 0, "a fork during a read left the child without a collector"

gc.disable()
read()
assert not gc.isenabled()
