"""Random deployments: real workers run ordinary workloads on virtual time, and are scored against an ideal scheduler.

`drawing` makes a deployment and its jobs from a seed. `runner` runs them on real workers, with the latency of `distance`, and
`ideal` runs them without any. `checks` finds broken promises, and `scores` compares the two runs.

Code takes no time on the virtual clock, so confirm a gain with the benchmarks.
"""
