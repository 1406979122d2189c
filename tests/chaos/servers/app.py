"""The application that uvicorn serves. It behaves like server.mjs."""
import asyncio
import os
from typing import Any, Awaitable, Callable

Message = dict[str, Any]


async def app(scope: Message, receive: Callable[[], Awaitable[Message]],
              send: Callable[[Message], Awaitable[None]]) -> None:
    path = scope["path"]
    with open(os.environ["ARRIVALS"], "a") as arrivals:
        arrivals.write(f"{path} {scope['http_version']}\n")
    while (await receive()).get("more_body"):
        pass
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/event-stream")]})
    for _ in range(3):
        await send({"type": "http.response.body", "body": f"data: {path}\n\n".encode(), "more_body": True})
        await asyncio.sleep(0.03)
    await send({"type": "http.response.body"})
