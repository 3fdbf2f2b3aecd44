# Cases for `promtool test rules`. Instances a and b are two exporters of one store.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy store does not hide the outage of another
    interval: 1m
    input_series:
      - {series: 'rota_up{job="rota",instance="a",store="orders"}', values: 1x10}
      - {series: 'rota_up{job="rota",instance="a",store="events"}', values: 0x10}
    alert_rule_test:
      - alertname: RotaStoreDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: rota, store: events, severity: critical}
            exp_annotations: {summary: "Rota's store cannot be read."}

  - name: the store is down only if no exporter can read it
    interval: 1m
    input_series:
      - {series: 'rota_up{job="rota",instance="a"}', values: 0x20}
      - {series: 'rota_up{job="rota",instance="b"}', values: 1x9 0x10}
    alert_rule_test:
      - {alertname: RotaStoreDown, eval_time: 9m}
      - alertname: RotaStoreDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: rota, severity: critical}
            exp_annotations: {summary: "Rota's store cannot be read."}
      - {alertname: RotaMetricsMissing, eval_time: 20m}
      - alertname: RotaMetricsMissing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Prometheus gets no metrics from Rota, so no other Rota alert can fire."}

  - name: a queue that is idle, served or just scaling up is not unserved
    interval: 1m
    input_series:
      - {series: 'rota_queue_demand{job="rota",queue="stuck"}', values: 3x10}
      - {series: 'rota_queue_workers{job="rota",queue="stuck"}', values: 0x10}
      - {series: 'rota_queue_demand{job="rota",queue="idle"}', values: 0x10}
      - {series: 'rota_queue_workers{job="rota",queue="idle"}', values: 0x10}
      - {series: 'rota_queue_demand{job="rota",queue="scaled"}', values: 3x10}
      - {series: 'rota_queue_workers{job="rota",queue="scaled"}', values: 0 0 1x8}
    alert_rule_test:
      - {alertname: RotaQueueUnserved, eval_time: 1m}
      - alertname: RotaQueueUnserved
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: rota, queue: stuck, severity: critical}
            exp_annotations: {summary: "Queue stuck has work, but no live worker serves it."}

  - name: a late sequence is critical only if its backlog takes long too
    interval: 1m
    input_series:
      - {series: 'rota_queue_ordered_wait_seconds{job="rota",queue="slow"}', values: 900x5}
      - {series: 'rota_queue_ordered_lag_seconds{job="rota",queue="slow"}', values: 700x5}
      - {series: 'rota_queue_ordered_wait_seconds{job="rota",queue="fast"}', values: 900x5}
      - {series: 'rota_queue_ordered_lag_seconds{job="rota",queue="fast"}', values: 30x5}
    alert_rule_test:
      - alertname: RotaSequenceLagHigh
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: rota, queue: slow, severity: critical}
            exp_annotations: {summary: "A sequence in queue slow is more than 10 minutes behind: run `rota check --max-wait 10m`."}
      - alertname: RotaSequenceWaitHigh
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: rota, queue: fast, severity: warning}
            exp_annotations: {summary: "A sequence in queue fast has waited for more than 10 minutes, but should catch up soon."}

  - name: long waits and pauses
    interval: 1m
    input_series:
      - {series: 'rota_queue_wait_seconds{job="rota",instance="a",queue="mail"}', values: 0+60x20}
      - {series: 'rota_queue_wait_seconds{job="rota",instance="b",queue="mail"}', values: 0+60x20}
      - {series: 'rota_queue_paused{job="rota",queue="bills"}', values: 1x400}
    alert_rule_test:
      - {alertname: RotaQueueWaitHigh, eval_time: 12m}
      - alertname: RotaQueueWaitHigh
        eval_time: 17m
        exp_alerts:
          - exp_labels: {job: rota, queue: mail, severity: critical}
            exp_annotations: {summary: A job in queue mail has waited for more than 10 minutes.}
      - {alertname: RotaQueuePaused, eval_time: 5h}
      - alertname: RotaQueuePaused
        eval_time: 6h1m
        exp_alerts:
          - exp_labels: {job: rota, queue: bills, severity: warning}
            exp_annotations: {summary: Queue bills has been paused for 6 hours.}

  - name: the error rate ignores snoozes and rare errors, and counts two exporters once
    interval: 1m
    input_series:
      - {series: 'rota_attempts_total{job="rota",queue="q",task="bad",outcome="succeeded"}', values: 0+90x30}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="bad",outcome="retried"}', values: 0+10x30}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="bad",outcome="snoozed"}', values: 0+900x30}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="good",outcome="succeeded"}', values: 0+99x30}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="good",outcome="retried"}', values: 0+1x30}
      - {series: 'rota_attempts_total{job="rota",instance="a",queue="q",task="rare",outcome="retried"}', values: 0+0.3x30}
      - {series: 'rota_attempts_total{job="rota",instance="b",queue="q",task="rare",outcome="retried"}', values: 0+0.3x30}
    alert_rule_test:
      - alertname: RotaErrorRateHigh
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: rota, task: bad, severity: warning}
            exp_annotations: {summary: More than 5% of the attempts of bad fail.}

  - name: a permanent failure fires even as a series' first sample, but an old one does not
    interval: 1m
    input_series:
      - {series: 'rota_up{job="rota"}', values: 1x60}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="old",outcome="failed"}', values: 7x60}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="known",outcome="failed"}', values: 0x19 1x40}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="new",outcome="failed"}', values: _x20 1x40}
    alert_rule_test:
      - {alertname: RotaJobsFailed, eval_time: 5m}
      - alertname: RotaJobsFailed
        eval_time: 22m
        exp_alerts:
          - exp_labels: {job: rota, queue: q, task: known, severity: warning}
            exp_annotations: {summary: Jobs of known failed permanently.}
          - exp_labels: {job: rota, queue: q, task: new, severity: warning}
            exp_annotations: {summary: Jobs of new failed permanently.}
      - {alertname: RotaJobsFailed, eval_time: 50m}

  - name: jobs that expire in numbers fire, but a small share does not
    interval: 1m
    input_series:
      - {series: 'rota_jobs_expired_total{job="rota",queue="q",task="code"}', values: 0+2x20}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="code",outcome="succeeded"}', values: 0x20}
      - {series: 'rota_jobs_expired_total{job="rota",queue="q",task="busy"}', values: 0+2x20}
      - {series: 'rota_attempts_total{job="rota",queue="q",task="busy",outcome="succeeded"}', values: 0+100x20}
    alert_rule_test:
      - alertname: RotaJobsExpiring
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: rota, task: code, severity: warning}
            exp_annotations: {summary: More than 5% of the jobs of code expire before they start.}

  - name: overdue schedules and health check problems
    interval: 1m
    input_series:
      - {series: 'rota_schedule_next_timestamp_seconds{job="rota",task="late",schedule="s"}', values: 60x20}
      - {series: 'rota_schedule_next_timestamp_seconds{job="rota",task="punctual",schedule="s"}', values: 60+60x20}
      - {series: 'rota_problems{job="rota",trouble="lease"}', values: 1x20}
      - {series: 'rota_problems{job="rota",trouble="versions"}', values: 0x20}
      - {series: 'rota_problems{job="rota",trouble="unserved-queue"}', values: 1x20}
    alert_rule_test:
      - {alertname: RotaScheduleOverdue, eval_time: 5m}
      - alertname: RotaScheduleOverdue
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: rota, task: late, schedule: s, severity: critical}
            exp_annotations: {summary: A scheduled run of late is more than 5 minutes late.}
      - alertname: RotaHealthCheck
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: rota, trouble: lease, severity: warning}
            exp_annotations: {summary: "The health check reports lease: run `rota check` for details."}

  - name: a worker that cannot store outcomes is critical, and fires no second alert
    interval: 1m
    input_series:
      - {series: 'rota_problems{job="rota",instance="a",trouble="outcomes"}', values: 1x20}
    alert_rule_test:
      - {alertname: RotaHealthCheck, eval_time: 15m}
      - alertname: RotaOutcomesNotStored
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: rota, severity: critical}
            exp_annotations: {summary: "A worker cannot store the outcomes of its jobs: run `rota check` for the error."}

  - name: stuck queues and hung jobs have alerts of their own
    interval: 1m
    input_series:
      - {series: 'rota_problems{job="rota",trouble="stuck-queue"}', values: 1x20}
      - {series: 'rota_critical_problems{job="rota",trouble="stuck-queue",queue="mail"}', values: 1x20}
      - {series: 'rota_problems{job="rota",trouble="ignored-cancel"}', values: 1x20}
      - {series: 'rota_problems{job="rota",trouble="long-running"}', values: 1 0x20}
    alert_rule_test:
      - {alertname: RotaHealthCheck, eval_time: 15m}
      - alertname: RotaQueueStuck
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: rota, queue: mail, severity: critical}
            exp_annotations: {summary: "A queue has due jobs and workers, but does not move: run `rota check --jobs` for the cause."}
      - alertname: RotaJobHung
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: rota, trouble: ignored-cancel, severity: warning}
            exp_annotations: {summary: "A job does not end (ignored-cancel): run `rota check --jobs`, then `rota jobs stack ID`."}

  - name: a long wait fires unless the backlog ends soon or shrinks behind a limit
    interval: 1m
    input_series:
      - {series: 'rota_queue_wait_seconds{job="rota",queue="drains"}', values: 0+60x20}
      - {series: 'rota_jobs{job="rota",queue="drains",state="held"}', values: 900-10x20}
      - {series: 'rota_jobs{job="rota",queue="drains",state="queued"}', values: 0x20}
      - {series: 'rota_queue_wait_seconds{job="rota",queue="burst"}', values: 0+60x20}
      - {series: 'rota_jobs{job="rota",queue="burst",state="queued"}', values: 900-45x20}
      - {series: 'rota_queue_wait_seconds{job="rota",queue="slow"}', values: 0+60x20}
      - {series: 'rota_jobs{job="rota",queue="slow",state="queued"}', values: 900-10x20}
      - {series: 'rota_queue_wait_seconds{job="rota",queue="grows"}', values: 0+60x20}
      - {series: 'rota_jobs{job="rota",queue="grows",state="held"}', values: 900+10x20}
      - {series: 'rota_jobs{job="rota",queue="grows",state="queued"}', values: 0x20}
    alert_rule_test:
      - alertname: RotaQueueWaitHigh
        eval_time: 17m
        exp_alerts:
          - exp_labels: {job: rota, queue: grows, severity: critical}
            exp_annotations: {summary: A job in queue grows has waited for more than 10 minutes.}
          - exp_labels: {job: rota, queue: slow, severity: critical}
            exp_annotations: {summary: A job in queue slow has waited for more than 10 minutes.}

  - name: a critical problem is an outage for each task, and fires no second alert
    interval: 1m
    input_series:
      - {series: 'rota_critical_problems{job="rota",instance="a",trouble="failing",task="pay"}', values: 1x20}
      - {series: 'rota_critical_problems{job="rota",instance="b",trouble="failing",task="pay"}', values: 1x20}
      - {series: 'rota_critical_problems{job="rota",trouble="failing",task="brief"}', values: 1 1 0x20}
      - {series: 'rota_critical_problems{job="rota",trouble="unserved-queue"}', values: 1x20}
      - {series: 'rota_critical_problems{job="rota",trouble="lease"}', values: 0x9 1x10}
      - {series: 'rota_problems{job="rota",trouble="lease"}', values: 1x20}
    alert_rule_test:
      - {alertname: RotaHealthCheck, eval_time: 15m}
      - alertname: RotaOutage
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: rota, trouble: failing, task: pay, severity: critical}
            exp_annotations: {summary: "Work is not being done (failing): run `rota check --jobs` for details."}
