"""The dialect through which a caller's connection runs the named queries."""

import sqlite3
from collections import defaultdict
from contextlib import closing
from pathlib import Path

from rota.stores.sqlite.dialect import _RETURNS_ROWS
from rota.stores.sqlite.queries import query_statements


def test_it_knows_which_statements_return_rows(sqlite_tables: Path) -> None:
    with closing(sqlite3.connect(sqlite_tables)) as connection:
        for name, statements in query_statements().items():
            for text in statements if "transfer_lock" not in name else ():  # its table exists only during a transfer
                program = connection.execute(f"explain {text}", defaultdict(lambda: None)).fetchall()
                assert any(step[1] == "ResultRow" for step in program) == bool(_RETURNS_ROWS.search(text)), name
