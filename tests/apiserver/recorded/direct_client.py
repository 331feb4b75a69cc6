"""An httpx client that calls an ASGI app directly, for replays of many thousand requests.

httpx's own path through URLs, cookies, authentication and redirects takes a third of their time.
"""

from typing import Any
from urllib.parse import quote, unquote, urlencode

import anyio
import httpx
import orjson

_UNESCAPED = "!$%&'()*+,/:;=?@[]"


class DirectClient(httpx.AsyncClient):
    """Reads each response whole. Only the options that ``request`` names have an effect."""

    def __init__(self, app: Any, headers: dict[str, str]) -> None:
        super().__init__(transport=httpx.ASGITransport(app), base_url="https://x", headers=headers)
        self._app = app
        self._defaults = [(b"host", b"x"), *((k.lower(), v) for k, v in self.headers.raw)]

    async def request(
        self,
        method: str,
        url: httpx.URL | str,
        *,
        content: str | bytes | None = None,
        json: Any = None,
        params: dict[str, str] | None = None,
        headers: Any = None,
        **_: Any,
    ) -> httpx.Response:
        target = quote(url, _UNESCAPED) if isinstance(url, str) else url.raw_path.decode()
        path, _mark, query = target.partition("?")
        body = content.encode() if isinstance(content, str) else content or b""
        defaults = self._defaults
        if json is not None:
            body = orjson.dumps(json)
            defaults = [*defaults, (b"content-type", b"application/json")]
        if body or method in ("POST", "PUT", "PATCH"):
            defaults = [*defaults, (b"content-length", b"%d" % len(body))]
        pairs = headers.items() if isinstance(headers, dict) else headers or ()
        own = [(name.lower().encode(), value.encode()) for name, value in pairs]
        names = {name for name, _value in own}
        scope = {
            "type": "http",
            "http_version": "1.1",
            "method": method,
            "scheme": "https",
            "path": unquote(path),
            "raw_path": path.encode(),
            "query_string": (urlencode(params) if params else query).encode(),
            "headers": [each for each in defaults if each[0] not in names] + own,
            "client": ("127.0.0.1", 123),
            "server": ("x", 443),
        }
        return await self._exchange(scope, body)

    async def _exchange(self, scope: dict[str, Any], body: bytes) -> httpx.Response:
        unread, sent = [{"type": "http.request", "body": body}], []

        async def receive() -> dict[str, Any]:
            if not unread:
                await anyio.sleep_forever()
            return unread.pop()

        async def send(message: dict[str, Any]) -> None:
            sent.append(message)

        await self._app(scope, receive, send)
        start, *parts = sent
        content = b"".join(part.get("body", b"") for part in parts)
        return httpx.Response(start["status"], headers=start["headers"], content=content)
