"""The options and the command of `rota check --watch`."""
