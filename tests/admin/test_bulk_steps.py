"""What one step of `change_matching` changes and counts."""

from rota import Transition
from rota.admin import Search, change_matching, count_jobs, where
from rota.model import Edit


def step(app, action):
    return change_matching(app.store, action, Search(), app._core.settings.kept, began=count_jobs(app.store, Search()).began)


def test_a_step_applies_an_edit(memory):
    job = memory.send("shop.greet")
    assert (step(memory, Edit(priority=5)).changed, memory.store.get([job.id])[0].priority) == (1, 5)


def test_a_step_that_must_keep_the_order_counts_the_jobs_of_every_page(memory):
    memory.named("shop.greet").using(sequence="all").enqueue_many([(n,) for n in range(501)])
    memory.change_all(Transition.CANCEL, where(task="shop.greet"))
    result = step(memory, Transition.RETRY)
    assert (result.changed, result.scanned, result.before) == (501, 501, None)
