"""An httpx client that calls an ASGI app directly, for replays of many thousand requests.

httpx's own path through URLs, cookies, authentication and redirects takes a third of their time.
"""

from functools import cached_property
from typing import Any
from urllib.parse import quote, unquote, urlencode

import anyio
import httpx
import orjson

_UNESCAPED = "!$%&'()*+,/:;=?@[]"


class _ReadResponse(httpx.Response):
    """A response whose body is at hand, and so needs no stream or decoder."""

    default_encoding = "utf-8"

    def __init__(self, status: int, headers: list[tuple[bytes, bytes]], content: bytes) -> None:
        self.status_code = status
        self.extensions = {}
        self._raw_headers = headers
        self._content = content

    @cached_property
    def headers(self) -> httpx.Headers:
        return httpx.Headers(self._raw_headers, encoding="utf-8")

    def json(self) -> Any:
        return orjson.loads(self._content)


class DirectClient(httpx.AsyncClient):
    """Reads each response whole. Only the options that ``request`` names have an effect."""

    def __init__(self, app: Any, headers: dict[str, str]) -> None:
        super().__init__(transport=httpx.ASGITransport(app), base_url="https://x", headers=headers)
        del self.headers["accept-encoding"]
        self._app = app
        self._defaults = [(b"host", b"x"), *((k.lower(), v) for k, v in self.headers.raw)]

    async def request(
        self,
        method: str,
        url: str,
        *,
        content: str | bytes | None = None,
        json: Any = None,
        params: dict[str, str] | None = None,
        headers: Any = None,
        **_: Any,
    ) -> httpx.Response:
        path, _mark, query = quote(url, _UNESCAPED).partition("?")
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
        return _ReadResponse(start["status"], start["headers"], content)
