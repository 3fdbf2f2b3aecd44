"""The Redis and Valkey store. Each operation is a Lua script, which makes it atomic.

A feature's folder has its scripts, and in `prelude` the code that they share. That of `jobs` defines the key layout.
"""
