"""Every setting, option, flag and signal of Celery, by what becomes of it on Rota. `check` reports any that is not listed."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct


class Features(Struct, frozen=True):
    supported: str
    """The names that work as in Celery, or whose differences `checks` finds by looking at their values."""
    irrelevant: str = ""
    """The names that tune something that Rota does not have or need. No task behaves differently without them."""
    unused: Mapping[str, str] = {}
    """The names that have no effect, each with what happens instead."""

    def __contains__(self, name: str) -> bool:
        return name in self.unused or name in self.supported.split() or name in self.irrelevant.split()

    def difference(self, name: str) -> str | None:
        """Return what to report about a name that the application uses."""
        if name in self.unused:
            return f"has no effect: {self.unused[name]}"
        return None if name in self else "is not known to work on Rota"


_REVOCATIONS = "revocations are kept in the store"
_IN_URL = "put it in the store's URL"
_RECONNECTS = "a worker keeps trying to reach the store"
_LIFETIME = "a task runs however long it has waited: give it `expires`"
_LENGTH = "the queue has no limit"
_DEAD_LETTERS = "a rejected or failed task stays as a failed job, and an expired one as a cancelled job"
_PERMANENT = "the queue and its tasks outlast its workers"
_SHARED = "any worker of the queue takes its tasks: use the task option rota={'concurrency': 1}"

BACKEND_NAMESPACES = (
    *("arangodb_", "azureblockblob_", "cache_", "cassandra_", "cosmosdbsql_", "couchbase_", "database_"),
    *("elasticsearch_", "gcs_", "mongodb_", "redis_", "s3_"),
)
"""The prefixes of the settings that only Celery's own result backends read."""

SETTINGS = Features(
    supported="""
        accept_content enable_utc imports include timezone
        beat_enable_remote_control beat_remote_control_max_tick_age beat_schedule beat_scheduler
        broker_pool_acquire_timeout broker_pool_limit broker_read_url broker_transport broker_transport_options broker_url
        broker_use_ssl broker_write_url event_exchange
        result_accept_content result_backend result_backend_always_retry result_backend_base_sleep_between_retries_ms
        result_backend_max_retries result_backend_max_sleep_between_retries_ms result_backend_transport_options
        result_cache_max result_chord_expires result_chord_join_timeout result_chord_retry_interval result_compression
        result_expires result_extended result_failure_expires result_serializer
        security_cert_store security_certificate security_digest security_key security_key_password
        task_acks_late task_acks_on_failure task_acks_on_failure_or_timeout task_acks_on_timeout
        task_allow_error_cb_on_chord_header task_always_eager task_annotations task_compression
        task_create_missing_queue_exchange_type task_create_missing_queues task_default_exchange task_default_exchange_type
        task_default_priority task_default_queue task_default_rate_limit task_default_routing_key task_eager_propagates
        task_ignore_result task_inherit_parent_priority task_protocol task_publish_retry task_publish_retry_policy task_queues
        task_reject_on_worker_lost task_remote_tracebacks task_repr_maxlevels task_retry_on_worker_lost task_routes
        task_serializer task_soft_time_limit task_store_eager_result task_store_errors_even_if_ignored task_time_limit
        task_track_started task_send_sent_event worker_send_task_events
        worker_agent worker_concurrency worker_consumer worker_deduplicate_successful_tasks worker_direct
        worker_disable_rate_limits worker_hijack_root_logger worker_log_color worker_log_datefmt worker_log_format
        worker_max_memory_per_child worker_max_tasks_per_child worker_pool worker_pool_start_method worker_proc_alive_timeout
        worker_redirect_stdouts worker_redirect_stdouts_level worker_soft_shutdown_timeout worker_task_log_datefmt
        worker_task_log_format worker_timer worker_timer_precision worker_disable_prefetch worker_prefetch_multiplier
    """,
    irrelevant="""
        beat_max_loop_interval beat_schedule_filename beat_sync_every
        broker_channel_error_retry broker_heartbeat broker_heartbeat_checkrate broker_native_delayed_delivery_queue_type
        control_queue_durable control_queue_exclusive control_queue_expires control_queue_ttl
        event_queue_durable event_queue_exclusive event_queue_expires event_queue_prefix event_queue_ttl event_serializer
        result_exchange result_exchange_type result_persistent
        task_create_missing_queue_type task_default_delivery_mode task_default_queue_type task_queue_max_priority
        worker_detect_quorum_queues worker_enable_prefetch_count_reduction worker_eta_task_limit worker_lost_wait
        worker_pool_putlocks
    """,
    unused={
        "beat_cron_starting_deadline": "with -B, the latest missed run is sent if it is less than an hour late",
        **dict.fromkeys(("broker_host", "broker_port", "broker_user", "broker_password", "broker_vhost"), _IN_URL),
        **dict.fromkeys(("broker_connection_timeout", "broker_failover_strategy", "broker_login_method"), _IN_URL),
        "broker_connection_max_retries": _RECONNECTS,
        "broker_connection_retry": _RECONNECTS,
        "broker_connection_retry_on_startup": _RECONNECTS,
        "control_exchange": "a control command addresses all Celery workers of the store",
        "worker_autoscaler": "--autoscale starts processes on demand",
        "worker_cancel_long_running_tasks_on_connection_loss": "a task is stopped when its worker's lease is lost",
        "worker_enable_remote_control": "the worker always takes control commands",
        "worker_enable_soft_shutdown_on_idle": "an idle worker holds no task, so it exits at once",
        "worker_pool_restarts": "restart the worker with SIGHUP",
        "worker_state_db": _REVOCATIONS,
    },
)
AS_ON_ROTA = {"broker_connection_retry_on_startup": True, "broker_connection_max_retries": 0}
"""Values of unused settings that ask for what Rota does anyway."""

QUEUE_OPTIONS = Features(
    supported="alias binding_arguments bindings consumer_arguments exchange name queue_arguments routing_key",
    irrelevant="durable max_priority no_declare",
    unused={
        "auto_delete": _PERMANENT,
        "exclusive": _SHARED,
        "expires": _PERMANENT,
        "max_length": _LENGTH,
        "max_length_bytes": _LENGTH,
        "message_ttl": _LIFETIME,
        "no_ack": "acks_late alone decides whether a task starts again",
    },
)
EXCHANGE_OPTIONS = Features(supported="arguments name type", irrelevant="auto_delete delivery_mode durable no_declare passive")
ARGUMENTS = Features(
    supported="",
    irrelevant="x-consumer-timeout x-ha-policy x-max-priority x-queue-mode x-queue-type x-queue-version",
    unused={
        "alternate-exchange": "sending a task that no queue is bound for raises an error",
        "x-dead-letter-exchange": _DEAD_LETTERS,
        "x-dead-letter-routing-key": _DEAD_LETTERS,
        "x-delivery-limit": "a task with acks_late starts again until its job's attempts are used",
        "x-expires": _PERMANENT,
        "x-max-length": _LENGTH,
        "x-max-length-bytes": _LENGTH,
        "x-message-ttl": _LIFETIME,
        "x-overflow": _LENGTH,
        "x-priority": "no worker is preferred",
        "x-single-active-consumer": _SHARED,
    },
)
"""RabbitMQ's arguments of queues, exchanges, bindings and consumers."""

TASK_OPTIONS = Features(
    supported="""
        MaxRetriesExceededError OperationalError Request Strategy abstract acks_late acks_on_failure
        acks_on_failure_or_timeout acks_on_timeout compression default_retry_delay delivery_mode exchange expires from_config
        ignore_result max_retries name priority queue rate_limit reject_on_worker_lost request_stack resultrepr_maxsize
        retry_on_worker_lost routing_key serializer soft_time_limit store_eager_result store_errors_even_if_ignored throws
        time_limit track_started trail typing send_events
    """,
    irrelevant="mandatory",
    unused={"immediate": "a task waits for a worker"},
)

FLAGS = Features(
    supported="""
        autoscale beat concurrency detach exclude_queues executable gid heartbeat_interval hostname include logfile loglevel
        max_memory_per_child max_tasks_per_child pidfile pool pool_start_method purge queues scheduler soft_time_limit
        time_limit uid umask without_heartbeat disable_prefetch prefetch_multiplier task_events
    """,
    irrelevant="without_gossip without_mingle",
    unused={
        "optimization": "a task goes only to a free process",
        "schedule_filename": "schedules are kept in the store",
        "statedb": _REVOCATIONS,
    },
)

SIGNALS = Features(
    supported="""
        after_setup_logger after_setup_task_logger after_task_publish beat_init before_task_publish celeryd_after_setup
        celeryd_init heartbeat_sent import_modules setup_logging task_failure task_internal_error task_postrun task_prerun
        task_received task_retry task_revoked task_sent task_success user_preload_options worker_init worker_process_init
        worker_process_shutdown worker_ready worker_shutdown worker_shutting_down
    """,
    unused=dict.fromkeys(
        (
            *("beat_embedded_init", "task_rejected", "task_unknown", "worker_before_create_process"),
            *("eventlet_pool_apply", "eventlet_pool_postshutdown", "eventlet_pool_preshutdown", "eventlet_pool_started"),
        ),
        "it is never sent",
    ),
)
