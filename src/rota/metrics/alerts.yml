# Prometheus alert rules for Rota. Adjust the thresholds to your workload.
#
# Every exporter of a store reports the same values, so the rules take `max` across instances.
# The rules keep the `job` and `store` labels. Name your stores with --store, or give each its own scrape job.
groups:
  - name: rota
    rules:
      - alert: RotaMetricsMissing
        expr: absent(rota_up)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus gets no metrics from Rota, so no other Rota alert can fire.

      - alert: RotaStoreDown
        expr: max by (job, store) (rota_up) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Rota's store cannot be read.

      - alert: RotaOutage
        expr: max by (job, store, trouble, queue, task) (rota_critical_problems{trouble!~"outcomes|unserved-queue|schedule|stuck-queue"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Work is not being done ({{ $labels.trouble }}): run `rota check --jobs` for details."

      - alert: RotaOutcomesNotStored
        expr: max by (job, store) (rota_problems{trouble="outcomes"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A worker cannot store the outcomes of its jobs: run `rota check` for the error."

      - alert: RotaQueueUnserved
        expr: max by (job, store, queue) (rota_queue_demand) > 0 and max by (job, store, queue) (rota_queue_workers) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Queue {{ $labels.queue }} has work, but no live worker serves it.

      - alert: RotaQueueStuck
        expr: max by (job, store, queue) (rota_critical_problems{trouble="stuck-queue"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A queue has due jobs and workers, but does not move: run `rota check --jobs` for the cause."

      - alert: RotaJobHung
        expr: max by (job, store, trouble) (rota_problems{trouble=~"long-running|ignored-cancel"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A job does not end ({{ $labels.trouble }}): run `rota check --jobs`, then `rota jobs stack ID`."

      - alert: RotaQueueWaitHigh
        # A backlog is left out if it shrinks fast enough to end within ten minutes, or shrinks behind a limit.
        expr: |
          max by (job, store, queue) (rota_queue_wait_seconds) > 600
          unless (
            1.5 * sum by (job, store, queue) (max by (job, store, queue, state) (rota_jobs{state=~"queued|held"}))
            < sum by (job, store, queue) (max by (job, store, queue, state) (avg_over_time(rota_jobs{state=~"queued|held"}[10m])))
          )
          unless (
            sum by (job, store, queue) (max by (job, store, queue, state) (rota_jobs{state=~"queued|held"}))
            < sum by (job, store, queue) (max by (job, store, queue, state) (avg_over_time(rota_jobs{state=~"queued|held"}[10m])))
            and max by (job, store, queue) (rota_jobs{state="held"}) > 0
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A job in queue {{ $labels.queue }} has waited for more than 10 minutes.

      - alert: RotaSequenceLagHigh
        expr: max by (job, store, queue) (rota_queue_ordered_lag_seconds) > 600
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A sequence in queue {{ $labels.queue }} is more than 10 minutes behind: run `rota check --max-wait 10m`."

      - alert: RotaSequenceWaitHigh
        expr: |
          max by (job, store, queue) (rota_queue_ordered_wait_seconds) > 600
          unless max by (job, store, queue) (rota_queue_ordered_lag_seconds) > 600
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A sequence in queue {{ $labels.queue }} has waited for more than 10 minutes, but should catch up soon.

      - alert: RotaQueuePaused
        expr: max by (job, store, queue) (rota_queue_paused) == 1
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: Queue {{ $labels.queue }} has been paused for 6 hours.

      - alert: RotaErrorRateHigh
        expr: |
          sum by (job, store, task) (max by (job, store, queue, task, outcome) (increase(rota_attempts_total{outcome=~"failed|retried|lost"}[10m])))
            / sum by (job, store, task) (max by (job, store, queue, task, outcome) (increase(rota_attempts_total{outcome=~"succeeded|failed|retried|lost"}[10m])))
            > 0.05
          and sum by (job, store, task) (max by (job, store, queue, task, outcome) (increase(rota_attempts_total{outcome=~"failed|retried|lost"}[10m]))) >= 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 5% of the attempts of {{ $labels.task }} fail.

      - alert: RotaJobsFailed
        # The second half catches a series that appears with a failure already counted, which increase() misses.
        expr: |
          max by (job, store, queue, task) (increase(rota_attempts_total{outcome="failed"}[15m])) > 0
          or (
            max by (job, store, queue, task) (rota_attempts_total{outcome="failed"}) > 0
            unless max by (job, store, queue, task) (rota_attempts_total{outcome="failed"} offset 15m)
            and on (job, store) (rota_up offset 15m == 1)
          )
        labels:
          severity: warning
        annotations:
          summary: Jobs of {{ $labels.task }} failed permanently.

      - alert: RotaJobsExpiring
        expr: |
          sum by (job, store, task) (max by (job, store, queue, task) (increase(rota_jobs_expired_total[10m]))) >= 5
            > 0.05 * (sum by (job, store, task) (max by (job, store, queue, task) (increase(rota_jobs_expired_total[10m])))
              + sum by (job, store, task) (max by (job, store, queue, task, outcome) (increase(rota_attempts_total{outcome=~"succeeded|failed"}[10m]))))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: More than 5% of the jobs of {{ $labels.task }} expire before they start.

      - alert: RotaScheduleOverdue
        expr: time() - max by (job, store, task, schedule) (rota_schedule_next_timestamp_seconds) > 300
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A scheduled run of {{ $labels.task }} is more than 5 minutes late.

      - alert: RotaHealthCheck
        expr: |
          max by (job, store, trouble) (rota_problems{trouble!~"outcomes|unserved-queue|schedule|long-running|ignored-cancel"}) > 0
          unless max by (job, store, trouble) (rota_critical_problems) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The health check reports {{ $labels.trouble }}: run `rota check` for details."
