"""Mutation testing: plants one-line bugs in a scratch copy of `src` and reports those that the quick tier misses.

General tools read neither SQL nor Lua, and start pytest and its servers anew for each mutant.
"""
