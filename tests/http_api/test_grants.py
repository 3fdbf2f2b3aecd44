"""What a grant allows, without a request."""

import pytest
from msgspec import Raw

from rota import ConfigError
from rota.http import scopes
from rota.http.access import SCOPED_OPTIONS, Grant
from rota.http.problems import HttpError
from rota.model.batches import Group, group_in, with_group
from rota.model.context_facts import OWNER
from rota.rules.options import NAME_LIMIT
from rota.testing.contract.helpers import new


def test_an_owner_reaches_only_its_own_jobs(memory):
    ada, bo = Grant("ada", own=True), Grant("bo", own=True)
    job = scopes.owned(ada, new())
    memory.store.insert([job])
    [row] = memory.store.get([job.id])
    assert [scopes.permits(grant, "cancel", row) for grant in (ada, bo)] == [True, False]
    assert [scopes.may_follow(grant, row) for grant in (ada, bo, Grant("ada", tasks=["other"]))] == [True, False, False]


@pytest.mark.parametrize("terms", [{"user": 7}, {"actions": ""}, {"tasks": [print]}, {"options": ""}])
def test_terms_of_the_wrong_type_are_refused(terms):
    with pytest.raises(ConfigError):
        Grant(**{"user": "ada"} | terms)


def test_a_fixed_argument_restricts_a_grant():
    assert Grant("", shared=SCOPED_OPTIONS).allows_option("metadata")
    assert not Grant("ada", arguments={"shop": 1}).allows_option("metadata")


def test_an_unrestricted_grant_leaves_jobs_and_names_as_they_are():
    job = new()
    record = {"context": None, "key": "rota.user:ada:k"}
    assert scopes.owned(Grant("ada"), job) == job
    assert scopes.as_shown(Grant("ada"), job, record) == record


def test_users_who_see_each_others_jobs_share_a_batch():
    item = new(context=with_group(None, Group("f" * 32, 10, 0)))
    assert group_in(scopes.owned(Grant("ada", tasks=[item.task]), item).context) == group_in(item.context)


def test_a_key_is_checked_before_it_is_scoped_and_a_fairness_key_may_be_a_number():
    ada = Grant("ada", own=True)
    assert scopes.scoped_options(ada, {"fair": 7}) == {"fair": "rota.user:ada:7"}
    with pytest.raises(HttpError):
        scopes.scoped_options(ada, {"key": ""})


def test_two_users_with_the_same_long_key_get_a_job_each(memory):
    def enqueue(user):
        options = scopes.scoped_options(Grant(user, own=True), {"key": "k" * NAME_LIMIT})
        return memory.named("export").using(**options).enqueue()

    ada, bo, repeat = map(enqueue, ("ada", "bo", "ada"))
    assert (bo.existed, repeat.existed, repeat.id) == (False, True, ada.id)


def test_unnamed_arguments_do_not_stand_for_a_fixed_keyword(memory):
    task = memory.task(name="export")(lambda *ids, shop: None)
    grant = Grant("ada", arguments={"shop": 1})
    ids = [Raw(b"1")] * 2
    with pytest.raises(HttpError):
        scopes.with_fixed_arguments(grant, task, ids, {"shop": Raw(b"2")})
    assert scopes.missing_parameter(Grant("ada", arguments={"ids": 1}), task) == "ids"


def test_a_context_is_shown_without_its_owner():
    record = {"context": {OWNER.name: "bo", "locale": "de"}}
    assert scopes.as_shown(Grant("ada"), new(), record) == {"context": {"locale": "de"}}
