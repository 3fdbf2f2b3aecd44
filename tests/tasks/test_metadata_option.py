"""`using(metadata=…)` tags a job, and a search finds it."""

import pytest

from rota import ConfigError, current_job
from rota.http import Grant
from rota.http.problems import HttpError
from rota.http.scopes import scoped_options


def test_a_search_finds_metadata_and_takes_a_colon(memory):
    task = memory.task(name="bill")(lambda customer_id: None)
    tagged = task.using(metadata={"customer": "Acme Ltd"}).enqueue(42)
    other = task.using(key="order:7").enqueue(421)
    for search in ('customer="Acme Ltd"', 'customer:"Acme Ltd"', "customer_id:42", "customer_id:42,"):
        assert [job.id for job in memory.jobs(search=search)] == [tagged.id]
    assert [job.id for job in memory.jobs(search="ORDER:7")] == [other.id]


def test_a_hook_adds_to_the_metadata_and_wins(memory):
    seen = []
    memory.on_enqueue(lambda call: call.metadata.update(tenant="real"))

    @memory.batch(size=10, wait=0)
    def index(items: list[int]) -> None:
        seen.append((items, current_job().metadata))

    for item, customer in enumerate("aba"):
        index.using(metadata={"customer": customer, "tenant": "forged"}).enqueue(item)
    memory.drain()
    assert sorted(seen) == [([0, 2], {"customer": "a", "tenant": "real"}), ([1], {"customer": "b", "tenant": "real"})]


@pytest.mark.parametrize("metadata", ["acme", {"customer": 42}, {"": "a"}, {"a": "\ud800"}, {str(n): "a" for n in range(21)}])
def test_invalid_metadata_is_refused(memory, metadata):
    with pytest.raises(ConfigError, match="metadata"):
        memory.named("bill").using(metadata=metadata).enqueue()


def test_a_restricted_grant_must_list_metadata():
    given = {"metadata": {"tenant": "other"}}
    assert scoped_options(Grant("ada"), given) == scoped_options(Grant("ada", own=True, options=["metadata"]), given) == given
    with pytest.raises(HttpError, match="metadata"):
        scoped_options(Grant("ada", own=True), given)
