"""Random operations have the same effect on every store as on the reference model."""

import pytest

from rota.stores.base import Store
from rota.testing.limits_machine import keep_limits
from rota.testing.machine import compare
from support.stores import only_full

pytestmark = pytest.mark.slow


@pytest.fixture
def part(request: pytest.FixtureRequest) -> int:
    """A store in memory is asked by the same code as one in a file, in the same words, so a part of the trials is enough."""
    return 5 if "memory" in request.node.callspec.params["store_url"] else 1


@pytest.mark.timeout(600)  # where stores differ, making the example small takes its time
@pytest.mark.parametrize(("examples", "steps"), [(20, 40), only_full(200, 12), only_full(100, 40)])
def test_a_store_matches_the_reference_model_under_random_operations(
    store: Store, examples: int, steps: int, part: int
) -> None:
    compare(store, examples // part, steps)


@pytest.mark.timeout(600)
@pytest.mark.parametrize(("examples", "steps"), [(15, 50), only_full(150, 15), only_full(40, 50)])
def test_limits_are_enforced_and_hold_no_job_needlessly_under_random_operations(
    store: Store, examples: int, steps: int, part: int
) -> None:
    keep_limits(store, examples // part, steps)
