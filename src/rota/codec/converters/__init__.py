"""Converters for annotations that msgspec cannot decode by itself.

`build.converter_for` turns an annotation into a tree of converters. Every part that msgspec does support is one `Native` leaf.
"""
