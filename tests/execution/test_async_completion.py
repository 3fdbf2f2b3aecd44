"""An async task completes its job in its own transaction."""

import aiosqlite
import pytest

from rota import Rota, current_job


@pytest.mark.parametrize(("end", "result"), [("commit", "in the transaction"), ("rollback", "returned")])
def test_the_completion_counts_only_if_the_transaction_commits(tmp_path, end, result):
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:

        @app.task(keep_result=True)
        async def pay() -> str:
            async with aiosqlite.connect(tmp_path / "jobs.db") as connection:
                await connection.execute("begin immediate")
                await current_job().afinish_within(connection, result="in the transaction")
                await getattr(connection, end)()
            return "returned"

        job = pay.enqueue()
        app.run_one()
        assert job.result() == result
