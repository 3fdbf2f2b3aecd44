"""The routes: start a job, follow its stream, and send it a decision."""

import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Annotated

from fastapi import FastAPI, Header, HTTPException, Request
from fastapi.responses import FileResponse, JSONResponse, StreamingResponse

from examples.approval.tasks import Decision, app, publish
from rota import JobNotFound, MoveRefused

web = FastAPI(lifespan=app.lifespan())


@web.exception_handler(JobNotFound)
def not_found(request: Request, error: JobNotFound) -> JSONResponse:
    return JSONResponse({"detail": "no such post"}, 404)


@web.get("/")
def page() -> FileResponse:
    return FileResponse(Path(__file__).with_name("page.html"))


@web.post("/posts", status_code=202)
async def start() -> dict[str, str]:
    return {"id": (await publish.aenqueue()).id}


@web.get("/posts/{id}/events")
async def events(id: str, last_event_id: Annotated[int, Header(ge=0, lt=2**31)] = 0) -> StreamingResponse:
    """A browser that reconnects sends the id of its last event, and gets only the later ones."""
    job = await app.aget(id)

    async def lines() -> AsyncIterator[str]:
        async for item in job.astream("page", after=last_event_id):
            yield f"id: {item.n}\ndata: {json.dumps(item.value | {'try_id': item.try_id})}\n\n"
        yield f"event: end\ndata: {job.status}\n\n"

    return StreamingResponse(lines(), media_type="text/event-stream", headers={"Cache-Control": "no-store"})


@web.post("/posts/{id}/decision", status_code=204)
async def decide(id: str, decision: Decision) -> None:
    try:
        first = await app.asignal(id, "approval", decision)
    except MoveRefused:
        first = False
    if not first:
        raise HTTPException(409, "this post is already decided")
