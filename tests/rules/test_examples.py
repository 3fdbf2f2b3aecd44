"""The examples in the docstrings of the rules are exact cases, so they run in the quick tier too."""

import doctest
from importlib import import_module
from pkgutil import iter_modules

import pytest

import rota.rules


@pytest.mark.parametrize("name", [module.name for module in iter_modules(rota.rules.__path__)])
def test_the_doctests_of_the_rules_pass(name: str) -> None:
    assert doctest.testmod(import_module(f"rota.rules.{name}")).failed == 0
