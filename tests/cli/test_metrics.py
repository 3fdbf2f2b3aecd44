"""`rota metrics`."""

from __future__ import annotations

import socket
from contextlib import closing

import pytest
from click.testing import CliRunner

from metrics.conftest import Scrape, serving
from rota.cli.group import rota
from rota.metrics import alert_rules
from support.prometheus import open_url


def test_the_command_prints_the_metrics(shop, call):
    scrape = Scrape(call("metrics"))
    assert scrape("rota_jobs", queue="mail", state="queued") == scrape("rota_queue_demand", queue="mail") == 1
    assert scrape("rota_attempts_total", task="shop.bill", outcome="failed") == 2


def test_the_server_listens_on_loopback_and_reads_the_store_at_each_scrape(shop, url):
    with serving(url) as address:
        assert address.startswith("127.0.0.1:")
        for expected in (1, 2):
            with open_url(f"http://{address}/metrics") as response:
                assert Scrape(response.read().decode())("rota_queue_demand", queue="mail") == expected
            shop.greet.enqueue("Eve")


def test_the_server_starts_without_a_store_and_does_not_create_one(tmp_path):
    with serving(f"sqlite:///{tmp_path}/typo.db") as address, open_url(f"http://{address}/metrics") as response:
        assert Scrape(response.read().decode())("rota_up") == 0
    assert not (tmp_path / "typo.db").exists()


def test_a_port_in_use_is_reported():
    with closing(socket.create_server(("127.0.0.1", 0))) as taken:
        result = CliRunner().invoke(rota, ["metrics", "--url", "memory://", "--port", str(taken.getsockname()[1])])
    assert result.exit_code == 1
    assert "pass another --host or --port" in result.output


def test_the_command_prints_the_alert_rules_without_a_store():
    assert CliRunner().invoke(rota, ["metrics", "--alert-rules"]).output == alert_rules()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--host", "127.0.0.1"], "add --port"),
        (["--host", "", "--port", "0"], "--host is empty"),
        (["--port", "70000"], "65535"),
        (["--port", "0", "--alert-rules"], "cannot be combined"),
    ],
)
def test_bad_options_are_usage_errors(options, message):
    result = CliRunner().invoke(rota, ["metrics", "--url", "memory://", *options])
    assert result.exit_code == 2
    assert message in result.output
