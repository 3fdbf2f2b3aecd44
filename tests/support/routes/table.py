"""The options of a job, where each can come from, and what each route refuses or leaves out."""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

PARENT = object()
EXAMPLES = {
    "queue": {"queue": "mail"},
    "priority": {"priority": 3},
    "delay": {"delay": 60},
    "run_at": {"run_at": datetime(2099, 1, 1, tzinfo=UTC)},
    "key": {"key": "k"},
    "key_until": {"key_until": "started", "key": "k"},
    "max_attempts": {"max_attempts": 2},
    "expires": {"expires": 60},
    "replace": {"replace": True, "key": "k"},
    "max_delay": {"max_delay": 60, "replace": True, "key": "k"},
    "after": {"after": PARENT},
    "when": {"when": "ended", "after": PARENT},
    "sequence": {"sequence": "s"},
    "halt": {"halt": True, "sequence": "s"},
    "timeout": {"timeout": 60},
    "fair": {"fair": "acme"},
    "metadata": {"metadata": {"customer": "acme"}},
}
"""For each option: a value that is not the default, with the options that it needs."""

DEFAULTS = {"queue": "usual", "priority": 1, "max_attempts": 7, "expires": 700, "timeout": 70, "fair": lambda n: f"usual:{n}"}
OVER_DEFAULTS = {"queue": "own", "priority": 2, "max_attempts": 8, "expires": 800, "timeout": 80, "fair": lambda n: f"own:{n}"}
COMPUTED_KEY = {"key": lambda n: f"doc:{n}"}
DEBOUNCE = {"key": "own", "replace": True, "delay": 30, "max_delay": 300}
DECLARED = {name: {name: value} for name, value in OVER_DEFAULTS.items()} | {
    name: EXAMPLES[name] for name in ("key", "key_until", "replace", "delay", "max_delay", "sequence", "halt")
}
"""Like `EXAMPLES`, for the options that a task can declare."""


@dataclass(frozen=True)
class Case:
    name: str
    using: dict = field(default_factory=dict)
    task: dict = field(default_factory=dict)
    defaults: dict = field(default_factory=dict)

    @property
    def options(self):
        return self.defaults | self.task | {name: value for name, value in self.using.items() if value is not None}

    def outside_python(self):
        """Return the case without `None` and `key=False`, which the command line and SQL cannot pass."""
        using = {name: value for name, value in self.using.items() if value is not None}
        if using.get("key") is False:
            del using["key"]
        return replace(self, using=using)


_TOGETHER = ("queue", "priority", "max_attempts")
"""Every job has these, so they select no code path, and can share the cases that have `DEFAULTS`."""
CASES = [
    Case("no option"),
    *(Case(f"using {name}", using=options) for name, options in EXAMPLES.items() if name not in _TOGETHER),
    Case("using a lasting key", using={"key": "k", "key_until": "1h"}),
    Case("using a time of expiry", using={"expires": EXAMPLES["run_at"]["run_at"]}),
    *(Case(f"declared {name}", task=options) for name, options in DECLARED.items() if name not in _TOGETHER),
    Case("declared lasting key", task={"key": "k", "key_until": "1h"}),
    Case("computed key", task=COMPUTED_KEY),
    Case("computed sequence", task={"sequence": lambda n: f"doc:{n}", "halt": True}),
    Case("key over a computed one", using={"key": "k"}, task=COMPUTED_KEY | {"key_until": "forever"}),
    Case("key over a debounce", using={"key": "k"}, task=DEBOUNCE),
    Case("debounce switched off", using={"replace": False}, task=DEBOUNCE),
    Case("delay switched off", using={"delay": 0}, task={"delay": 30}),
    Case("computed key switched off", dict.fromkeys(EXAMPLES.keys() - {"delay"}) | {"key": False}, COMPUTED_KEY, DEFAULTS),
    Case("key switched off", using={"key": False}, task=DEBOUNCE),
    Case("lasting key switched off", using={"key_until": "finished"}, task={"key": "k", "key_until": "1h"}),
    Case("defaults", defaults=DEFAULTS),
    Case("task over defaults", task=OVER_DEFAULTS, defaults=DEFAULTS),
    # Rota's own defaults, which a route could take for options that were not given.
    Case("using over both", {"queue": "default", "priority": 0, "max_attempts": 5}, OVER_DEFAULTS, DEFAULTS),
    Case("expires and fair over both", {"expires": 60, "fair": "acme"}, OVER_DEFAULTS, DEFAULTS),
]
SQL_PARAMETERS = {"queue", "priority", "max_attempts", "run_at", "delay", "key", "key_until"}


def refusal(route, case):
    """Return a pattern for the error with which the route refuses the case, or `None` if it must store the job."""
    given = {name for name, value in case.using.items() if value is not None}
    options = {name for name, value in case.options.items() if value and value != "finished"}
    expires_at_a_time = isinstance(case.using.get("expires"), datetime)
    command_line = [
        (expires_at_a_time, "Invalid value for '--expires'"),
        (case.using.get("replace") is False, "No such option"),
    ]
    refusals = {
        "gather": [(options & {"key", "after", "sequence"}, "a gather cannot have")],
        "map": [("key" in options, "omit key|declares a key")],
        "post": [
            (case.using.get("key") is False, "post needs the key"),
            (options & {"key_until", "replace", "after", "sequence"}, "key_until|replace|after|sequence"),
        ],
        "schedule": [
            (given & {"delay", "run_at"}, "omit delay and run_at"),
            (options & {"after", "sequence"}, "cannot wait for other jobs"),
            (expires_at_a_time, "would expire at the same time"),
        ],
        "command": command_line,
        "file": [*command_line, (given & {"key", "key_until"}, "describes a single job")],
        "outbox": [
            (given & {"max_attempts", "expires", "key_until", "replace", "max_delay", "after", "when"}, "cannot forward"),
            (case.task.get("replace"), "cannot forward replace"),
        ],
        "sql": [
            (given - SQL_PARAMETERS, "function rota_enqueue.* does not exist"),
            ("sequence" in options, "declares a sequence"),
        ],
    }.get(route.kind, [])
    if not route.has_code:
        refusals.append((callable(case.options.get("key")), "computes its unique key"))
        refusals.append((callable(case.options.get("sequence")), "computes its sequence"))
    return next((pattern for applies, pattern in refusals if applies), None)


def differences(route, case):
    """Return the fields in which the route's job is meant to differ from that of `enqueue`."""
    fields = {}
    if route.kind == "post":  # the message is a link
        fields["waits"] = 0
    if route.kind == "outbox" and (case.options.get("delay") or case.options.get("run_at")):  # it elapses in the outbox
        fields |= {"state": "queued", "due": 0}
    if route.kind == "schedule":
        if case.options.get("delay"):  # a run is due at its scheduled time
            fields |= {"state": "queued", "due": 0, "max_due": None}
    elif not route.has_code and callable(case.options.get("fair")):  # for a schedule, the worker computes it
        fields["fair"] = None
    return fields
