"""What a newcomer reads first: the list of commands, advice for a guessed one, and names on a narrow terminal."""

import re

import pytest
from click.testing import CliRunner

from rota.cli.commands.worker import worker
from rota.cli.group import rota
from rota.cli.output.tables import Column, name_column, table_lines


def test_the_help_lists_each_command_once_under_a_heading():
    lines = CliRunner().invoke(rota, ["--help"]).output.partition("\nRun:\n")[2].splitlines()
    assert "Monitor:" in lines
    assert [line.split()[0] for line in lines[:-1] if line.startswith("  ")] == rota.list_commands(None)


@pytest.mark.parametrize(
    ("guess", "advice"),
    [("retry", "rota jobs retry"), ("pause", "rota queues pause"), ("resume", "rota tasks resume"), ("status", "rota stats")],
)
def test_a_guessed_command_points_to_the_right_one(guess, advice):
    result = CliRunner().invoke(rota, [guess, "mail"])
    assert result.exit_code == 2
    assert f"`{advice}`" in result.output


def test_a_mistyped_command_gets_a_suggestion():
    result = CliRunner().invoke(rota, ["wroker"])
    assert (result.exit_code, result.output.splitlines()[-1]) == (2, "Error: No such command 'wroker'; did you mean worker?")


def test_a_narrow_table_keeps_the_function_of_a_task_name():
    columns = [name_column("task"), name_column("queue", drop=1), Column("what", flexible=True)]
    row = {"task": "shop.billing.tasks.send_payment_reminder", "queue": "default", "what": "x" * 50}
    assert "…send_payment_reminder" in table_lines(columns, [row], 38)[1].replace("~", "…")


def test_the_workers_help_lists_each_option_once_with_the_everyday_ones_first():
    sections = CliRunner().invoke(rota, ["worker", "--help"]).output.partition("\nEveryday options:\n")[2]
    listed = re.findall(r"^  (?:-h, )?(--[\w-]+)", sections, re.MULTILINE)
    assert listed[:3] == ["--app", "--queues", "--concurrency"]
    assert sorted(listed) == sorted(["--help", *(param.opts[0] for param in worker.params)])
