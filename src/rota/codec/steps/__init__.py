"""How the arguments and errors of steps are stored."""
