"""The dialect through which a caller's connection runs the named queries."""

import sqlite3
from collections import defaultdict
from contextlib import closing
from pathlib import Path

from rota.stores.sqlite.dialect import _RETURNS_ROWS, _is_packed
from rota.stores.sqlite.queries import query_statements


def test_the_dialect_recognises_which_statements_return_rows(sqlite_tables: Path) -> None:
    with closing(sqlite3.connect(sqlite_tables)) as connection:
        for name, statements in query_statements().items():
            for text in statements if "transfer_lock" not in name else ():  # its table exists only during a transfer
                program = connection.execute(f"explain {text}", defaultdict(lambda: None)).fetchall()
                assert any(step[1] == "ResultRow" for step in program) == bool(_RETURNS_ROWS.search(text)), name


def test_a_packed_result_is_recognised_however_its_sql_is_laid_out() -> None:
    for column in ("as packed\nfrom rota_jobs", "as packed from rota_jobs", "as\n  packed"):
        assert _is_packed(f"select json_group_array(json_array(1)) {column}")
    assert not _is_packed("select 1 as packed_size\nfrom rota_jobs")
