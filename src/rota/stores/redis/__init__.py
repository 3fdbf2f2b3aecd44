"""The Redis and Valkey store. Each operation is a Lua script, which makes it atomic.

A feature's folder has its scripts, and its `prelude` folder has the code that scripts share. `jobs/prelude/base.lua` defines
the key layout.
"""
