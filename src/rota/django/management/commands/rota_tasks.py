"""`manage.py rota_tasks`: Rota's command, for a project that has a `rota` command of its own."""

from rota.django.management.commands import rota


class Command(rota.Command):
    help = "The same as Rota's `rota` command, for projects that have their own of that name."
