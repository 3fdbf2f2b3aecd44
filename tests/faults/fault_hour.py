"""Runs another module of this folder with a skewed clock: `python -m fault_hour -3600 fault_limited …`."""

from __future__ import annotations

import runpy
import sys

from fault_worker import set_clock

if __name__ == "__main__":
    set_clock(float(sys.argv[1]))  # before anything of Rota's is loaded, which may keep the function
    sys.argv = sys.argv[2:]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
