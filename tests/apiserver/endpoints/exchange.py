"""One exchange with the HTTP door as an ASGI app, without a socket."""

from typing import Any

import anyio

ADMIN = {"common_name": "admin", "organizations": ("system:masters",)}


class Exchange:
    """One request to an ASGI app; ``leave`` is the client hanging up."""

    def __init__(self, method: str, path: str, body: bytes = b"", **scope: Any) -> None:
        raw, _, query = path.partition("?")
        self.scope = {
            "type": "http",
            "method": method,
            "path": raw,
            "query_string": query.encode(),
            "root_path": "",
            "headers": [],
            "extensions": {"kube_actors.client_certificate": ADMIN},
            **scope,
        }
        self._body: list[bytes] = [body]
        self.gone = anyio.Event()
        self.progress = anyio.Event()
        self.status = 0
        self.headers: list[tuple[bytes, bytes]] = []
        self.body = b""

    async def receive(self) -> dict[str, Any]:
        if self._body:
            return {"type": "http.request", "body": self._body.pop(), "more_body": False}
        await self.gone.wait()
        return {"type": "http.disconnect"}

    async def send(self, message: dict[str, Any]) -> None:
        if message["type"] == "http.response.start":
            self.status, self.headers = message["status"], message["headers"]
        else:
            self.body += message["body"]
        self.progress.set()
        self.progress = anyio.Event()

    async def run(self, app: Any) -> "Exchange":
        await app(self.scope, self.receive, self.send)
        return self
