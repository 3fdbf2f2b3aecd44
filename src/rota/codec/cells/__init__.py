"""Turns the cells of a file or a DataFrame into arguments."""
