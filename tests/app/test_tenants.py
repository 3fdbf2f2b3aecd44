"""A tenant's jobs, keys and schedules are kept apart from those of other tenants. These tests need no Django."""

from contextlib import contextmanager
from contextvars import ContextVar

import pytest

from rota import ConfigError, Every
from rota.app import schedule_names
from rota.model import Filter
from rota.model.batches import Group, group_in, in_subgroup, with_group
from rota.model.context_facts import METADATA
from rota.rules.options import NAME_LIMIT, Options
from rota.rules.tenants import Reach, Tenant, named_tenant, prefix_of, scoped_job, scoped_name, tenant_of, with_tenant
from rota.stores.tenant_view import is_confined, tenant_view
from rota.testing.contract.helpers import new

ACME, LATER_ACME, BETA = Tenant("acme"), Tenant("acme", "7"), Tenant("beta")
CALLER = ContextVar("caller", default=None)


@contextmanager
def inside(tenant):
    token = CALLER.set(tenant)
    try:
        yield
    finally:
        CALLER.reset(token)


@pytest.fixture
def app(memory, monkeypatch):
    """An app with tenants, of which "gone" is deleted. Two schedules are from before it had tenants."""
    monkeypatch.setattr(schedule_names, "_PAGE", 2)
    memory.task(name="poll")(lambda: None)
    save(memory, "old", "acme")
    save(memory, "orphan", "gone")
    memory._core.hooks.scope_to(lambda named: CALLER.get() or (named and Tenant(named)))
    memory._core.hooks.existing_tenants = lambda tenants: tenants - {Tenant("gone")}
    return memory


def save(app, name, tenant=None):
    app.tasks["poll"].using(metadata={"tenant": tenant} if tenant else {}).save_schedule(Every("1h", name=name))


def stored(app, name):
    return schedule_names.stored_name(app._core.client, "poll", name)


def listed(app, *task, **selection):
    return [each.name for each in app.schedules(*task, **selection)]


def test_a_confined_tenant_finds_only_its_own_jobs(memory):
    jobs = [scoped_job(tenant, new()) for tenant in (ACME, ACME, LATER_ACME, BETA, ACME)] + [new()]
    memory.store.insert(jobs)
    ids = [job.id for job in jobs]
    own = [ids[4], ids[1], ids[0]]
    view = tenant_view(memory.store, Reach(ACME))
    assert {row.id for row in view.preview_reader().get(ids)} == set(own)
    for limit in (1, 2, 9):
        assert [row.id for row in view.find(Filter(), limit)] == own[:limit]
    assert (is_confined(view), is_confined(tenant_view(memory.store, None))) == (True, False)


def test_tenants_share_no_key_sequence_or_batch():
    item = new(key="k", sequence="s", context=with_group(None, Group("f" * 32, 10, 0)))
    jobs = [scoped_job(tenant, item) for tenant in (ACME, LATER_ACME, Tenant("acme:%"))]
    assert [job.key for job in jobs] == ["rota.tenant:acme:k", "rota.tenant.7:acme:k", "rota.tenant:acme%3A%25:k"]
    assert len({job.sequence for job in jobs}) == len({group_in(job.context) for job in jobs}) == 3
    assert group_in(jobs[0].context) == group_in(in_subgroup(item.context, "acme"))


def test_a_name_is_scoped_once_and_hashed_only_if_it_is_too_long():
    longest = prefix_of(ACME).ljust(NAME_LIMIT, "k")
    name = longest.removeprefix(prefix_of(ACME))
    assert scoped_name(ACME, "key", name) == scoped_name(ACME, "key", longest) == longest
    assert len(scoped_name(ACME, "key", name + "k")) < NAME_LIMIT
    assert scoped_name(BETA, "key", longest).startswith(prefix_of(BETA))
    assert scoped_name(None, "key", name) == name


def test_metadata_cannot_name_another_tenant():
    context = with_tenant(METADATA.add(None, {"shop": "a"}), LATER_ACME)
    assert METADATA.read(with_tenant(context, BETA)) == {"shop": "a", "tenant": "beta"}
    assert (tenant_of(context), tenant_of(None)) == (LATER_ACME, None)


def test_a_tenant_changes_only_its_own_schedules(app):
    for tenant in (ACME, BETA):
        with inside(tenant):
            save(app, "daily")
    assert not app.delete_schedule("poll", "daily")
    for tenant, deleted in ((BETA, [True, False]), (ACME, [True, True])):
        with inside(tenant):
            assert [app.delete_schedule("poll", name) for name in ("daily", "old")] == deleted


def test_a_tenant_prefers_its_scoped_schedule_and_the_public_schema_the_unscoped_one(app):
    scoped = "rota.tenant:acme:old"
    with inside(ACME):
        save(app, scoped)
        assert stored(app, "old") == scoped
    assert stored(app, scoped) == scoped
    job = new("poll", context=with_tenant(None, ACME))
    assert schedule_names.scoped_schedule(app._core.client, "old", job)[0] == "old"


def test_the_public_schema_finds_a_schedule_by_the_name_that_it_saved(app):
    save(app, "daily", "gone")
    assert stored(app, "daily") == "rota.tenant:gone:daily"
    save(app, "daily", "acme")
    assert stored(app, "daily") == "rota.tenant:acme:daily"
    assert listed(app, name="daily") == listed(app, "poll", name="daily") == ["daily"]
    assert listed(app, "poll", name="daily", after=("poll", "daily")) == []
    assert listed(app, name="rota.tenant:acme:daily") == ["rota.tenant:acme:daily"]
    save(app, "daily", "beta")
    with pytest.raises(ConfigError, match="for several tenants"):
        stored(app, "daily")
    save(app, "daily")
    assert (stored(app, "daily"), listed(app, name="daily")) == ("daily", ["daily"])
    for name in ("rota.tenant:beta:old", "rota.tenant:beta:missing"):
        assert stored(app, name) == name


def test_a_declared_schedule_keeps_its_name(app):
    save(app, "daily", "acme")
    app.tasks["poll"].schedule(Every("1h", name="daily"))
    assert stored(app, "daily") == "daily"
    assert listed(app) == ["rota.tenant:acme:daily", "daily", "old", "orphan"]


@pytest.mark.parametrize("deletes", [False, True])
def test_pages_of_the_public_schema_have_each_schedule_once(app, deletes):
    for name, tenant in [("a:b", "acme"), ("daily", "acme"), ("daily", "beta"), ("daily", None), ("orphan", "zeta")]:
        save(app, name, tenant)
    names = ["a:b", "rota.tenant:acme:daily", "rota.tenant:beta:daily", "daily", "old", "rota.tenant:gone:orphan", "orphan"]
    assert listed(app) == names
    after = None
    for name in names:
        assert listed(app, after=after, limit=1) == [name]
        after = ("poll", name)
        if deletes:
            assert app.delete_schedule(*after)
    assert listed(app, after=after) == []


def test_a_page_that_ends_at_a_deleted_tenants_schedule_is_followed_by_its_namesake(app):
    save(app, "orphan", "beta")
    assert listed(app, after=("poll", "rota.tenant:gone:orphan")) == ["orphan"]


@pytest.mark.parametrize("deleted", ["acme", "beta"])
def test_a_schedule_that_loses_its_prefix_between_pages_is_not_listed_again(app, deleted):
    for tenant in ("acme", "beta"):
        save(app, "daily", tenant)
    assert listed(app, limit=2) == ["rota.tenant:acme:daily", "rota.tenant:beta:daily"]
    app.delete_schedule("poll", f"rota.tenant:{deleted}:daily")
    assert listed(app, after=("poll", "rota.tenant:beta:daily")) == ["old", "orphan"]


def test_a_name_passes_from_a_deleted_tenant_to_an_existing_one(app):
    save(app, "orphan", "beta")
    save(app, "old", "beta")
    assert [stored(app, name) for name in ("orphan", "old")] == ["rota.tenant:beta:orphan", "old"]
    assert listed(app, after=("poll", "old")) == ["rota.tenant:gone:orphan", "orphan"]


def test_a_name_does_not_mean_the_schedule_of_another_task(app):
    app.task(name="push")(lambda: None).using(metadata={"tenant": "acme"}).save_schedule(Every("1h", name="daily"))
    assert stored(app, "daily") == "daily"
    with pytest.raises(ConfigError):
        stored(app, "")


def test_a_name_that_only_deleted_tenants_share_is_ambiguous(app):
    for tenant in ("acme", "beta"):
        save(app, "daily", tenant)
    app._core.hooks.existing_tenants = lambda tenants: set()
    with pytest.raises(ConfigError, match="for several tenants"):
        stored(app, "daily")


def test_the_options_of_a_call_can_name_its_tenant():
    assert named_tenant(Options(metadata=(("tenant", "acme"),))) == "acme"
