"""How much one claim under limits does at the most, in any store: a worker has more to see to than claims."""

STEPS = 8
"""Steps in one round, or openings of rooms in their place."""
OPENINGS = 3
"""How many of them may open rooms."""
BATCH = 200
"""Candidates that are looked at together once one was held."""
WIDER = 8
"""So many times more are freed the next time by a room whose freed jobs turned out to wait for others."""
