"""The poller, its queue set and its promoter, on a real store and a manual clock."""

from collections import Counter
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from rota import Rota
from rota.model import AdmissionResult
from rota.testing import Clock
from rota.testing.contract.helpers import join
from rota.worker.dispatch.poller import Poller
from rota.worker.dispatch.promoter import Promoter
from rota.worker.dispatch.queue_set import QueueSet

POLL = 5.0


class Rig:
    def __init__(self, app, clock, poll=POLL, limits=False):
        self.app, self.clock = app, clock
        self.queues = QueueSet(app.store, app.now, self.seconds, None, ["default"])
        self.promoter = Promoter(app.store, app.now, self.seconds, poll)
        self.poller = Poller(
            app.store,
            SimpleNamespace(id=join(app.store), row=app.store.workers()[0]),
            self.seconds,
            self.queues,
            self.promoter,
            poll,
            limits,
        )
        self.task = app.named("task")

    def seconds(self):
        return self.app.now() / 1e6

    def claim(self, size=10, meanwhile=lambda: None):
        request = self.poller.claim_request(size, finishing=False)
        notifications = self.poller.notifications
        claimed = self.app.store.claim(request, self.app.now())
        meanwhile()
        self.poller.after_claim(request, claimed, notifications)
        return claimed

    def fall_asleep(self):
        while self.poller.should_claim:
            self.claim()


@pytest.fixture
def rig():
    clock = Clock()
    with Rota("memory://", clock=clock) as app:
        yield Rig(app, clock)


def test_a_job_in_an_excluded_queue_is_no_reason_to_claim(rig):
    queues = QueueSet(rig.app.store, rig.app.now, rig.seconds, None, ["default", "video"], excluded=["video"])
    rig.task.using(queue="video").enqueue()
    assert (queues.discover(), queues.names) == (False, ("default",))
    rig.task.using(queue="mail").enqueue()
    assert (queues.discover(), queues.names) == (True, ("default", "mail"))


def test_a_discovered_queue_is_forgotten_a_minute_after_it_emptied(rig):
    job = rig.task.using(queue="mail").enqueue()
    assert (rig.queues.discover(), rig.queues.names) == (True, ("default", "mail"))
    job.cancel()
    for seconds, names in ((59, ("default", "mail")), (2, ("default",))):
        rig.clock.move(seconds=seconds)
        assert (rig.queues.discover(), rig.queues.names) == (False, names)


def test_a_paused_queue_returns_when_its_pause_ends(rig):
    rig.app.pause("default", until=10)
    assert (rig.queues.refresh_if_due(), rig.queues.names) == (False, ())
    rig.clock.move(seconds=9)
    assert not rig.queues.refresh_if_due()
    rig.clock.move(seconds=2)
    assert (rig.queues.refresh_if_due(), rig.queues.names) == (True, ("default",))


@pytest.mark.parametrize(("asleep", "wait"), [(True, 3), (False, 1)])
def test_the_promoter_waits_for_the_next_job_and_at_most_a_second_while_busy(rig, asleep, wait):
    job = rig.task.using(delay=3).enqueue()
    assert not rig.promoter.promote(asleep)
    assert rig.promoter.due_at - rig.seconds() == pytest.approx(wait)
    rig.clock.move(seconds=3.1)
    assert (rig.promoter.promote(asleep), job.refresh().status) == (True, "queued")


def test_a_promoted_job_that_the_claim_skipped_does_not_wait_for_the_poll(rig):
    rig.fall_asleep()
    for _ in range(3):  # the polls that follow falling asleep
        rig.clock.move(seconds=1)
        rig.poller.update()
    job = rig.task.using(delay=0.1).enqueue()
    rig.clock.move(seconds=0.2)
    rig.poller.promote()
    request = rig.poller.claim_request(10, finishing=False)
    rig.poller.after_claim(request, [], rig.poller.notifications)  # as if its row was locked
    assert not rig.poller.should_claim
    rig.clock.move(seconds=1.01)
    rig.poller.update()
    assert rig.poller.should_claim
    assert [claimed.id for claimed in rig.claim()] == [job.id]


def test_a_worker_claims_once_more_after_it_falls_asleep(rig):
    assert rig.claim() == []
    assert (rig.poller.asleep, rig.poller.should_claim) == (True, True)
    rig.claim()
    assert rig.poller.claim_request(10, finishing=True) is None


def test_a_poll_finds_a_job_that_sent_no_notification(rig):
    rig.fall_asleep()
    job = rig.task.enqueue()
    rig.poller.update()
    assert not rig.poller.should_claim
    rig.clock.move(seconds=POLL)
    rig.poller.update()
    assert [each.id for each in rig.claim()] == [job.id]


@pytest.mark.parametrize(("poll", "polls"), [(0.5, [False, True]), (POLL, [True, False])])
def test_an_admission_restarts_only_a_short_poll_interval(rig, poll, polls):
    rig = Rig(rig.app, rig.clock, poll, limits=True)

    def polled_after(share):
        rig.clock.move(seconds=share * poll)
        rig.poller.update()
        due = rig.poller.should_claim
        rig.fall_asleep()
        return due

    rig.fall_asleep()
    assert all(polled_after(2) for _ in range(5))  # past the polls that follow falling asleep
    assert not polled_after(0.6)
    rig.poller.postpone_poll()
    assert [polled_after(0.6), polled_after(0.6)] == polls


def test_a_notification_during_a_claim_needs_another_claim(rig):
    rig.fall_asleep()
    rig.poller.claim_again()
    rig.claim(meanwhile=lambda: (rig.poller.notify(), rig.poller.update()))
    assert rig.poller.should_claim


def test_a_backlog_wakes_the_worker_and_is_claimed_from_the_cursor(rig):
    rig.fall_asleep()
    rig.task.enqueue_many([()] * 5)
    rig.poller.claim_again()
    rig.claim(2)
    last = rig.claim(2)[-1]
    assert (rig.poller.asleep, rig.poller.claim_request(2, finishing=False).behind) == (False, {"default": last})
    rig.clock.move(seconds=1.1)
    assert rig.poller.claim_request(2, finishing=False).behind == {}


def test_a_pause_that_ends_between_handovers_makes_a_claim_due(rig):
    rig.app.pause("default")
    rig.fall_asleep()
    rig.app.resume("default")
    rig.clock.move(seconds=1.1)
    notifications = rig.poller.notifications
    assert (rig.poller.served_queues(), rig.poller.notifications) == (("default",), notifications + 1)


def test_the_promoter_passes_on_when_the_next_stored_schedule_is_due(rig):
    reports = []
    rig.promoter.on_schedule = reports.append
    rig.promoter.promote(asleep=True)
    assert reports == [None]


@pytest.mark.slow
def test_a_stream_of_delayed_jobs_shares_its_reads_and_hides_no_new_queue(rig, monkeypatch):
    """Jobs come 100 times a second, and each wakes the worker."""
    calls = Counter()

    def stream(seconds):
        for _ in range(100 * seconds):
            rig.task.using(delay=0.3).enqueue()
            rig.clock.move(seconds=0.01)
            rig.poller.notify()
            rig.poller.update()
            rig.fall_asleep()
            rig.poller.check_pauses(jobs_wait=False)
            rig.poller.promote()

    def count(name):
        method = getattr(rig.app.store, name)
        monkeypatch.setattr(rig.app.store, name, lambda *args: (calls.update([name]), method(*args))[1])

    stream(2)  # past the polls that follow falling asleep, which would find the queue too
    for name in ("promote", "queues", "paused"):
        count(name)
    job = rig.task.using(queue="new").enqueue()
    stream(2)
    assert calls <= Counter(promote=40, queues=2, paused=2)
    assert job.refresh().status == "running"


def test_step_aside_clears_the_workers_asleep_flag_in_the_store(rig):
    rig.fall_asleep()
    assert [row.asleep for row in rig.app.store.workers()] == [True]
    rig.poller.step_aside()
    assert [row.asleep for row in rig.app.store.workers()] == [False]


def test_an_idle_worker_reads_a_resume_without_waiting_for_the_refresh(rig):
    rig.app.pause("default")
    rig.fall_asleep()
    rig.clock.move(seconds=0.1)
    rig.poller.check_pauses(jobs_wait=False)
    job = rig.task.enqueue()
    rig.app.resume("default")
    rig.clock.move(seconds=0.1)
    rig.poller.notify()
    rig.poller.update()
    rig.fall_asleep()
    rig.poller.check_pauses(jobs_wait=False)
    assert rig.poller.should_claim
    assert [each.id for each in rig.claim()] == [job.id]


def test_a_claim_that_was_cut_by_size_is_followed_by_another(rig, monkeypatch):
    monkeypatch.setattr("rota.worker.dispatch.poller.MAX_CLAIM_BYTES", 100)
    rig.fall_asleep()
    for _ in range(3):
        rig.task.enqueue(text="x" * 200)
    rig.poller.claim_again()
    assert len(rig.claim()) < 3
    assert rig.poller.should_claim


def test_a_claim_is_due_when_a_limit_next_admits_a_job(rig):
    rig.fall_asleep()
    rig.poller.claim_again()
    request = replace(rig.poller.claim_request(10, finishing=False), slots=8)
    rig.poller.after_admission(request, AdmissionResult([], {}, held=1, reserved=False, more=False, next_in=5_000))
    rig.poller.promote()
    rig.poller.update()
    assert (rig.poller.should_claim, rig.poller.next_at() - rig.seconds()) == (False, pytest.approx(0.005, abs=1e-5))
    rig.clock.move(seconds=0.006)
    rig.poller.update()
    assert rig.poller.should_claim
    assert rig.poller.next_at() > rig.seconds()


@pytest.fixture
def idle(rig):
    """The worker has been asleep for so long that only a notification or a poll wakes it."""
    for _ in range(4):
        rig.fall_asleep()
        rig.clock.move(seconds=1.1)
        rig.poller.update()
        rig.poller.check_pauses(jobs_wait=False)
    rig.poller.promote()
    assert not rig.poller.should_claim
    return rig


def notified(rig):
    rig.poller.notify()
    rig.poller.update()
    rig.fall_asleep()


def test_a_notification_for_a_new_queue_leads_to_a_claim_at_once(idle):
    idle.queues.discover()
    job = idle.task.using(queue="new").enqueue()
    notified(idle)
    assert job.refresh().status == "running"


def test_a_notification_for_a_delayed_job_sets_the_timer_at_once(idle):
    idle.task.using(delay=0.3).enqueue()
    notified(idle)
    idle.poller.promote()
    assert idle.promoter.due_at - idle.seconds() == pytest.approx(0.3)


def test_a_notification_has_delayed_jobs_and_pauses_read_within_a_second_whatever_its_claim_finds(idle):
    idle.poller.notify()
    idle.poller.update()
    assert max(idle.promoter.due_at, idle.queues.pauses_due_at) <= idle.seconds() + 1


def test_the_first_claim_includes_a_queue_that_no_task_declares(rig):
    job = rig.task.using(queue="new").enqueue()
    assert [each.id for each in rig.claim()] == [job.id]


def test_a_backlog_hides_no_new_queue(rig):
    rig.task.enqueue_many([()] * 9)
    rig.claim(2)
    rig.task.using(queue="new").enqueue()
    rig.clock.move(seconds=1.1)
    rig.claim(2)
    assert rig.queues.names == ("default", "new")


def test_a_stream_of_single_jobs_hides_no_new_queue(idle):
    idle.task.using(queue="new").enqueue()
    for names in (("default",), ("default", "new")):
        idle.task.enqueue()
        idle.poller.claim_again()
        idle.claim()
        assert idle.queues.names == names
    assert idle.poller.should_claim


def test_an_idle_worker_checks_for_fairness_keys_after_its_job_has_started(idle):
    idle.poller.turns.saw_key()
    idle.clock.move(seconds=6)
    idle.task.enqueue()
    idle.poller.claim_again()
    request = replace(idle.poller.claim_request(10, finishing=False), slots=8)
    claimed = idle.app.store.claim(request, idle.app.now())
    idle.poller.after_admission(request, AdmissionResult(claimed, {}, held=0, reserved=False, more=False, next_in=None))
    assert idle.poller.admits
    idle.poller.catch_up()
    assert not idle.poller.admits


def test_handovers_hide_no_new_queue(idle):
    idle.task.using(queue="new").enqueue()
    assert (idle.poller.served_queues(), idle.poller.should_claim) == (("default", "new"), True)


def test_a_rescan_finds_a_job_that_was_released_behind_the_cursor(rig):
    rig.task.enqueue_many([()] * 5)
    rig.claim(2)
    rig.poller.rescan()
    assert rig.poller.claim_request(2, finishing=False).behind == {}


def test_a_claim_is_prepared_for_a_notification_only_by_an_idle_worker_with_a_free_slot(rig):
    assert rig.poller.request_on_notify(1) is None
    rig.fall_asleep()
    assert [rig.poller.request_on_notify(size) is None for size in (0, 1)] == [True, False]


def test_no_claim_takes_the_jobs_of_a_paused_task(rig):
    rig.app.pause_task("task")
    rig.task.enqueue()
    assert rig.poller.claim_request(10, finishing=False).skip_tasks == {"default": ("task",)}
    rig.fall_asleep()
    assert rig.poller.request_on_notify(1) is None


@pytest.mark.parametrize("jobs_wait", [False, True])
def test_a_pause_is_read_without_a_notification_while_prefetched_jobs_wait(idle, jobs_wait):
    idle.app.pause("default")
    idle.clock.move(seconds=1.1)
    idle.poller.check_pauses(jobs_wait)
    assert ("default" in idle.queues.paused) == jobs_wait


@pytest.mark.parametrize(("jobs", "more", "again"), [(1, False, False), (1, True, True), (2, False, True)])
def test_an_admission_that_fills_the_slots_or_stops_early_is_followed_by_another(idle, jobs, more, again):
    idle.task.enqueue_many([()] * jobs)
    idle.poller.claim_again()
    request = replace(idle.poller.claim_request(10, finishing=False), slots=2)
    claimed = idle.app.store.claim(request, idle.app.now())
    idle.poller.after_admission(request, AdmissionResult(claimed, {}, held=0, reserved=False, more=more, next_in=None))
    assert idle.poller.should_claim == again
