"""The metrics and alert rules, judged by Prometheus and promtool."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from metrics.conftest import Scrape, serving
from rota import Limit, Rota
from rota.metrics import alert_rules, exposition
from support.prometheus import promtool, scraping
from support.workers import eventually

CASES = Path(__file__).with_name("alert_cases.yml")
PAGE = Path(__file__).parents[2] / "docs/operations/metrics.md"
ODD_NAME = 'a"} 9 \\n é{'


@pytest.fixture
def shop(tmp_path):
    """An app with a sample of every metric."""
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:
        bill = app.task(name="bill", rate=Limit("1/h", name="bank"))(lambda: None)
        bill.schedule("@yearly")
        bill.enqueue_many([()] * 3)
        app.drain()
        app.named(ODD_NAME).using(queue=ODD_NAME).enqueue()
        yield app


@pytest.fixture
def rules(tmp_path):
    (tmp_path / "alerts.yml").write_text(alert_rules())
    return tmp_path / "alerts.yml"


@pytest.mark.slow
def test_promtool_finds_no_fault_in_the_metrics(shop):
    assert promtool("check", "metrics", input=exposition(shop)[0]).strip() == ""


@pytest.mark.slow
def test_the_alert_rules_pass_their_cases(rules):
    shutil.copy(CASES, rules.parent)
    assert "SUCCESS" in promtool("check", "rules", rules)
    assert "SUCCESS" in promtool("test", "rules", CASES.name, cwd=rules.parent)


def test_every_alert_has_a_case_and_uses_real_metrics(shop):
    alerts = set(re.findall(r"- alert: (\w+)", alert_rules()))
    assert alerts == set(re.findall(r"alertname: (\w+)", CASES.read_text()))
    assert set(re.findall(r"rota_\w+", alert_rules())) <= {sample.name for sample in Scrape(shop).samples}


@pytest.mark.slow
def test_prometheus_scrapes_the_server_and_evaluates_the_rules(shop, rules):
    with serving(shop.url) as target, scraping(target, rules) as prometheus:

        def values(expression):
            return [value for _, value in prometheus.query(expression)]

        eventually(lambda: values("up") == values("rota_up") == [1])
        assert values("scrape_samples_scraped") == [len(Scrape(shop).samples)]
        assert values('rota_attempts_total{task="bill",outcome="succeeded"}') == [1]
        assert values('rota_limit_held_jobs{limit="bank"}') == [2]
        assert {labels["queue"]: value for labels, value in prometheus.query("rota_queue_demand")} == {
            "default": 1,
            ODD_NAME: 1,
        }
        assert values('histogram_quantile(0.5, rota_attempt_duration_seconds_bucket{task="bill"})')[0] > 0
        eventually(lambda: len(values('ALERTS{alertname="RotaQueueUnserved"}')) == 2)
        eventually(lambda: {rule["health"] for rule in prometheus.get("rules")["groups"][0]["rules"]} == {"ok"})
        documented = re.findall(r"^(?:sum|histogram_quantile)\b.*|(?<=query: ).*", PAGE.read_text(), re.MULTILINE)
        assert len(documented) == 3
        for expression in documented:
            eventually(lambda expression=expression: values(expression.replace("mail", "default")))
        shop.send("bill")
        eventually(lambda: values('rota_task_waiting_jobs{task="bill"}') == [3])
