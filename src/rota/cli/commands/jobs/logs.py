"""`rota jobs logs`: print what a job has logged."""

import click


@click.command()
def logs() -> None:
    raise NotImplementedError
