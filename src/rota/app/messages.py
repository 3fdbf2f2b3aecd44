"""Posts a message to a job, in the caller's transaction if there is one."""

from __future__ import annotations

from collections.abc import Callable
from typing import assert_never

from msgspec.structs import replace

from rota._utils.ids import is_id
from rota.app.client_protocol import ClientProtocol
from rota.app.signal_sender import MAX_PAYLOADS, DeferredSignal
from rota.app.together import Together
from rota.codec.untyped import encode_value
from rota.errors import NotSupported, PayloadTooLarge
from rota.model.workflows import Message, Posted
from rota.rules.messages import NO_MESSAGES, check_message_name, inbox_name, message_refused, posted_name
from rota.rules.options import check_name
from rota.stores.base.dialect import Steps
from rota.stores.fallback import extended
from rota.stores.sql.messages import post_steps
from rota.stores.transactions import WrongDatabase, arun_steps, async_adapter, run_steps, sync_adapter
from rota.stores.transactions.locks import aconnection_lock, connection_lock
from rota.tasks.job import not_found
from rota.tasks.saved_steps import read_signal


class Post:
    """One message to one job. Both methods return whether it was added, which it is unless its id was posted before."""

    def __init__(self, client: ClientProtocol, job: str, name: str, value: object, id: str | None, connection: object) -> None:
        if Together.of(client) is not None:
            raise NotSupported("a message cannot be part of app.together(): post it after the block, or use app.within()")
        if client.app.eager:
            raise NotSupported(NO_MESSAGES)
        if not is_id(job):
            raise not_found(job)
        self._client = client
        self._name = name = check_message_name(name)
        text = encode_value(value, f"the value of the message {name!r}", client.max_payload)
        posted = None if id is None else posted_name(name, check_name("message id", id))
        self._message = Message(job, inbox_name(name), text, MAX_PAYLOADS * client.max_payload, posted)
        self._connection = connection

    def send(self) -> bool:
        if self._connection is None:
            return self._send_alone()
        adapter, store = sync_adapter(self._connection, "post"), self._client.app.lazy_store.open_for_transaction()
        try:
            with connection_lock(adapter.native):
                return self._result(run_steps(store, adapter, self._steps(adapter.system)))
        except (WrongDatabase, NotSupported):
            after_commit: Callable[[Callable[[], object]], None] | None = getattr(adapter, "after_commit", None)
            if after_commit is None:
                raise
        # A Django transaction in another database. A refusal that is certain comes while it can still roll back.
        job, posted, messages = self._message.job, self._message.posted, extended(store, needs="post")
        if posted is not None and read_signal(messages, job, posted) is not None:
            return False
        if (state := next((row.state for row in store.get([job])), None)) is not None and state.final:
            raise message_refused(job, state)
        after_commit(DeferredSignal(self._send_to, job, adapter))
        return True

    async def asend(self) -> bool:
        client = self._client
        if self._connection is None:
            return await client.in_thread(self._send_alone, may_wait=True)
        adapter = async_adapter(self._connection, "post")
        store = await client.in_thread(client.app.lazy_store.open_for_transaction)
        async with aconnection_lock(adapter.native):
            steps = self._steps(adapter.system)
            return self._result(await arun_steps(store, adapter, steps))

    def _send_to(self, job: str) -> bool:
        self._message = replace(self._message, job=job)
        return self._send_alone()

    def _send_alone(self) -> bool:
        return self._result(extended(self._client.app.store).post(self._message, self._client.app.now()))

    def _steps(self, system: str) -> Steps[Posted]:
        """On Postgres, a lock on the job would keep its worker from writing until the caller commits."""
        return post_steps(self._message, self._client.app.now(), may_lock=system == "sqlite")

    def _result(self, posted: Posted) -> bool:
        match posted:
            case Posted.ADDED | Posted.DUPLICATE:
                return posted is Posted.ADDED
            case Posted.FULL:
                raise PayloadTooLarge(
                    f"job {self._message.job} cannot take the message {self._name!r}: its unread messages of that name would "
                    f"exceed {self._message.max_size:,} bytes; post it when the job has read more, or raise max_payload"
                )
            case _:
                assert_never(posted)
