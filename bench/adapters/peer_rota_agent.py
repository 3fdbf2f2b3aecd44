"""The turn of docs/how-to/conversation.md. It has a worker of its own, since its limits change how other jobs are claimed."""

from __future__ import annotations

import asyncio

import conversation
import peer_rota_features
from peer_rota_features import app, serve, setup

from rota import Limit, current_job

__all__ = ["app", "first_items", "serve", "setup", "work"]

QUOTA = [Limit("50000/m", name="requests"), Limit("18000000/m", name="tokens", burst=2_000_000, cost=4_000)]
"""A hundred times the guide's, so that no turn waits for it."""


async def ask(chat: str) -> conversation.Message:
    job = current_job()
    await asyncio.to_thread(conversation.load, chat)
    for chunk in conversation.CHUNKS:
        await job.aemit("reply", {"text": chunk})
        await asyncio.sleep(conversation.CHUNK_SECONDS)
    job.spent("tokens", 120)
    return conversation.message("assistant", "".join(conversation.CHUNKS))


@app.task(sequence=lambda chat: f"chat:{chat}", rate=QUOTA, timeout="5min", max_attempts=3)
async def answer(chat: str, text: str) -> None:
    job = current_job()
    await job.astep("question", conversation.save, chat, job.id, conversation.message("user", text))
    reply = await job.astep("model", ask, chat)
    await job.astep("reply", conversation.save, chat, f"{job.id}-reply", reply)


def work() -> None:
    peer_rota_features.work(__name__)


def first_items(early: int, late: int) -> None:
    with peer_rota_features.connect(__name__) as client:
        conversation.first_items(lambda chat: client.stream(answer, "reply", chat, conversation.QUESTION), early, late)
