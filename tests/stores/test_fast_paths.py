"""No fast path takes a job with a field that it would drop."""

from msgspec.structs import replace

from rota.model import NewJob
from rota.model.batches import BATCH_PREFIX
from rota.stores.postgres.copy import can_copy
from rota.stores.redis.records import is_plain
from rota.stores.shared.chunks import BASIC_FIELDS, has_options
from rota.stores.sql.rows import insert_call

JOB = NewJob("01a2b22c-1206-7b08-95fd-abe685e7a629", task="task", queue="default", args="{}")
PATHS = {
    "single": (lambda job: not has_options(job), ["key", "key_waiting", "context"]),
    "alike": (lambda job: insert_call([job], None)[0] == "insert_alike", ["key_waiting", "context"]),
    "copy": (can_copy, ["key_waiting", "context"]),
    "redis": (is_plain, []),
}


def test_each_fast_path_takes_only_the_options_that_it_stores():
    options = [name for name in NewJob.__struct_fields__ if name not in BASIC_FIELDS]
    for path, (takes, stored) in PATHS.items():
        assert takes(JOB), path
        assert [name for name in options if takes(replace(JOB, **{name: "1"}))] == stored, path
        assert not takes(replace(JOB, context=BATCH_PREFIX)), path
