"""A worker whose app has a scheduled run every second."""

from __future__ import annotations

import sys

from fault_app import quick
from fault_worker import main

if __name__ == "__main__":
    quick.schedule("* * * * * *")
    sys.exit(main())
