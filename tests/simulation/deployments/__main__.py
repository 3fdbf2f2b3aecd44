"""The command behind `make scores`. It records the scores of all seeds, and lists those that have fallen."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from statistics import mean

from simulation.deployments.scores import MAX_LOSS, SCORES_FILE, SEEDS, Recorded, Result, measure, read_scores, write_scores


def main() -> None:
    recorded = read_scores()
    results = [measure(seed) for seed in SEEDS]
    _print_changes(results, recorded)
    broken = [f"{result}: {message}" for result in results for message in result.broken_promises]
    if broken:
        sys.exit("\n".join([*broken, "No scores were recorded. Fix these broken promises first."]))
    write_scores(results)
    print(f"Recorded {len(results)} scores with a mean of {mean(result.score for result in results):.3f} in {SCORES_FILE}")


def _print_changes(results: Sequence[Result], recorded: Mapping[int, Recorded]) -> None:
    """Print the losers, the worst first, and a summary. A seed that now draws another deployment is not compared."""
    changes: dict[int, float] = {}
    for result in results:
        before = recorded.get(result.deployment.seed)
        if before is not None and before.deployment == str(result.deployment):
            changes[result.deployment.seed] = result.change_from(before)

    losers = [result for result in results if changes.get(result.deployment.seed, 0) < -MAX_LOSS]
    for result in sorted(losers, key=lambda loser: changes[loser.deployment.seed]):
        print(f"{changes[result.deployment.seed]:+.2f}: {result}")
    winners = sum(change > MAX_LOSS for change in changes.values())
    print(f"Of {len(changes)} deployments with a recorded score, {len(losers)} lose and {winners} gain more than {MAX_LOSS}.")


if __name__ == "__main__":
    main()
