"""How the history and other stored series add up."""
