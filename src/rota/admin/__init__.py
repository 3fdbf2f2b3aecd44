"""Inspect and change jobs, queues, limits and schedules, and check health."""

from rota.admin import audit as audit
from rota.admin import batches as batches
from rota.admin import bulk as bulk
from rota.admin import explain as explain
from rota.admin import extra_runs as extra_runs
from rota.admin import history as history
from rota.admin import jobs as jobs
from rota.admin import keys as keys
from rota.admin import limits as limits
from rota.admin import queues as queues
from rota.admin import retention as retention
from rota.admin import schedules as schedules
from rota.admin import search as search
from rota.admin import selection as selection
from rota.admin import stacks as stacks
from rota.admin import stats as stats
from rota.admin import workers as workers
from rota.admin.bulk import BulkStep, change_matching
from rota.admin.counts import finished_counts, unfinished_counts
from rota.admin.dependencies import followers as followers
from rota.admin.failures import FailureGroup, Failures, failure_groups
from rota.admin.health import check as check
from rota.admin.health.problems.kinds import Problem, ProblemKind, Severity
from rota.admin.history import Point, Series, Summary, Total
from rota.admin.jobs import ProgressCallback, Step
from rota.admin.limits import key_sizes as key_sizes
from rota.admin.limits import limit_jobs
from rota.admin.limits import pauses as pauses
from rota.admin.messages import signal_waits as signal_waits
from rota.admin.queues import Queue
from rota.admin.schedules import Schedule
from rota.admin.search import ArgsMatcher, MatchCount, Search, SearchPage, args_contain, count_jobs, search_jobs
from rota.admin.selection import where
from rota.admin.stats import Stats
from rota.model import Activity, Changed, Count, Depth, Filter, Histogram, StoreWarning
from rota.model.lasting_keys import LastingKey
from rota.model.queries import LimitJobs, UnfinishedCount
from rota.rules.explain import Explanation
from rota.rules.limits.status import LimitPause, LimitStatus

__all__ = [
    "Activity",
    "ArgsMatcher",
    "BulkStep",
    "Changed",
    "Count",
    "Depth",
    "Explanation",
    "FailureGroup",
    "Failures",
    "Filter",
    "Histogram",
    "LastingKey",
    "LimitJobs",
    "LimitPause",
    "LimitStatus",
    "MatchCount",
    "Point",
    "Problem",
    "ProblemKind",
    "ProgressCallback",
    "Queue",
    "Schedule",
    "Search",
    "SearchPage",
    "Series",
    "Severity",
    "Stats",
    "Step",
    "StoreWarning",
    "Summary",
    "Total",
    "UnfinishedCount",
    "args_contain",
    "change_matching",
    "count_jobs",
    "failure_groups",
    "finished_counts",
    "limit_jobs",
    "search_jobs",
    "unfinished_counts",
    "where",
]
