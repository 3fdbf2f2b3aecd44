"""Benchmarks of Rota and other task queues: the same work on the same machine, in turns, with medians and ratios.

* Each contender, including Rota, is an adapter script in `adapters/`, run by its own virtual environment.
* Each run gets a new database on one Postgres server, a new SQLite file or a new Valkey server.
* Workers are the contenders' real worker commands. Task functions count their calls in shared memory (`adapters/tally.py`).

To add a measure, write a module in `measures/`, list it in `measures/__init__.py`, and describe it in `sections.py`.
"""
