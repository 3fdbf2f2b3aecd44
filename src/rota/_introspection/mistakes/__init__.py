"""Finds mistakes in users' code that would lose work in silence.

A check reads the source only if the names in a function suggest the mistake. Without the source, or in doubt, it finds nothing.
"""
