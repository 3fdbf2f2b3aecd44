"""Reads one cell as a file's column does."""

from rota.codec.cells.numbers import Numbers
from rota.codec.cells.row_fields import parameter_field
from rota.codec.cells.values import CellType, Spelling


def cell_reader(signature, name, **options):
    """Return a function that turns a cell's text into the value for this parameter. `options` are those of `Spelling`."""
    spelling = Spelling(**options)
    [parameter] = [each for each, _ in signature.parameters() if each.name == name]
    return CellType(parameter_field(signature, parameter), spelling, Numbers(spelling.decimal_mark)).read
