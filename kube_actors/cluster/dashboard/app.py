"""The dashboard as an ASGI app: static files and a token-protected part of the debug API."""

import hashlib
import hmac
from pathlib import Path
from typing import Any

from kube_actors.api import errors
from kube_actors.cluster.load_balancer import ApiLoadBalancer, bearer_token, send_error

_ASSETS = Path(__file__).parent / "assets"
_FILES = {
    "": ("page.html", "html"),
    "page.css": ("page.css", "css"),
    "page.js": ("page.js", "javascript"),
    "actors.html": ("actors.html", "html"),
    "actors.css": ("actors.css", "css"),
    "actors.js": ("actors.js", "javascript"),
}
_QUESTIONS = ("status", "rows", "history", "traffic", "actors", "sequence")
_CHAOS = ("chaos", "chaos/api", "chaos/catalogue", "chaos/faults")
_POLICY = b"default-src 'self'; img-src data:; frame-ancestors 'none'"


class DashboardApp:
    """The dashboard app. Mount it at any path and open ``PATH/#`` followed by ``token``.

    The token allows viewing workloads and injecting faults, but no access to the API or Secrets.
    Browsers never send it automatically, which prevents cross-site request forgery.
    """

    def __init__(self, load_balancer: ApiLoadBalancer, secret: str) -> None:
        self._load_balancer = load_balancer
        self.token = hmac.new(secret.encode(), b"page", hashlib.sha256).hexdigest()[:32]

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] != "http":
            return
        path = scope["path"].removeprefix(scope.get("root_path", "")).removeprefix("/")
        if path in _FILES:
            name, sort = _FILES[path]
            headers = [
                (b"content-type", f"text/{sort}; charset=utf-8".encode()),
                (b"content-security-policy", _POLICY),
            ]
            await send({"type": "http.response.start", "status": 200, "headers": headers})
            await send({"type": "http.response.body", "body": (_ASSETS / name).read_bytes()})
        elif path not in (*_QUESTIONS, *_CHAOS):
            await send_error(send, errors.no_such_path())
        elif hmac.compare_digest(bearer_token(scope) or b"", self.token.encode()):
            await self._load_balancer.answer_debug(path, receive, send)
        else:
            await send_error(send, errors.unauthorized())
