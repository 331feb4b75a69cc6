"""The HTTP server of the stepper's page: static files and a token-protected JSON API."""

import hmac
import json
import secrets
import threading
from concurrent.futures import Future
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from queue import Empty, SimpleQueue
from socketserver import TCPServer
from typing import Any, Final

from kube_actors.consensus import LabError, describe_error
from kube_actors.lab.stepper import Stepper
from kube_actors.lab.stepper_ui.session import Session

BODY_BYTES_MAX: Final = 65_536
_ASSETS: Final = Path(__file__).parent / "assets"
_FILES: Final = {
    "/": ("page.html", "text/html"),
    "/page.css": ("page.css", "text/css"),
    "/diagram.js": ("diagram.js", "text/javascript"),
    "/page.js": ("page.js", "text/javascript"),
}
_POLICY: Final = "default-src 'self'; img-src data:; frame-ancestors 'none'"


class StepperServer(ThreadingHTTPServer):
    """Serves the page of a stepper on 127.0.0.1. Open ``url`` and call ``serve_forever``.

    The token is in the URL's fragment, and the page sends it as a header. Browsers never do that
    by themselves, so other sites cannot forge a request.

    Args:
        stepper: The stepper that the page shows and moves.
        port: The TCP port; 0 picks a free port.

    Raises:
        LabError: The port cannot be used.
    """

    def __init__(self, stepper: Stepper, port: int = 0) -> None:
        try:
            super().__init__(("127.0.0.1", port), _Handler)
        except (OSError, OverflowError) as error:
            raise LabError(f"cannot listen on port {port}: {error}") from error
        self.token = secrets.token_hex(16)
        self.url = f"http://127.0.0.1:{self.server_address[1]}/#{self.token}"
        self._session = Session(stepper)
        self._lock = threading.Lock()
        self._calls: SimpleQueue[tuple[str, bytes, Future[tuple[int, Any]]]] | None = None

    def serve_until_interrupted(self) -> None:
        """Serve HTTP until interrupted, and run the requested steps in the main thread.

        Only in the main thread can a protocol handler that never returns be interrupted.
        """
        self._calls = SimpleQueue()
        threading.Thread(target=self.serve_forever, daemon=True).start()
        try:
            while True:
                with suppress(Empty):  # On Windows, Ctrl-C does not interrupt the wait.
                    path, body, response = self._calls.get(timeout=0.5)
                    response.set_result(self._dispatch(path, body))
        finally:
            self.shutdown()

    def server_bind(self) -> None:
        """Bind the socket, without the base class's reverse DNS lookup."""
        TCPServer.server_bind(self)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore a connection that the browser has closed."""

    def respond(self, path: str, body: bytes) -> tuple[int, Any]:
        """Return the status and the JSON data of the response to an authenticated request."""
        if self._calls is None:
            return self._dispatch(path, body)
        response: Future[tuple[int, Any]] = Future()
        self._calls.put((path, body, response))
        return response.result()

    def _dispatch(self, path: str, body: bytes) -> tuple[int, Any]:
        """Execute an API request on the stepper, and return the HTTP status and the JSON data."""
        with self._lock:
            session = self._session
            try:
                match path, json.loads(body or b"{}"):
                    case "/view", _:
                        pass
                    case "/step", {"step": str(step), "branch": int(branch), "depth": int(depth)}:
                        # The page names its state, since another tab may have moved the stepper.
                        session.go(branch, depth)
                        session.step(step)
                    case "/go", {"branch": int(branch), "depth": int(depth)}:
                        session.go(branch, depth)
                    case "/save", {"branch": int(branch), "depth": int(depth)}:
                        session.go(branch, depth)
                        trace = session.stepper.trace
                        return 200, {"trace": trace.to_text(), "test": trace.to_test()}
                    case _:
                        return 400, {"error": "unknown request"}
                return 200, session.view()
            except ValueError as error:
                return 400, {"error": str(error)}
            except Exception as error:
                return 500, {"error": describe_error(error)}


class _Handler(BaseHTTPRequestHandler):
    server: StepperServer
    timeout = 30

    def do_GET(self) -> None:
        if self.path in _FILES:
            name, kind = _FILES[self.path]
            self._send(200, kind, (_ASSETS / name).read_bytes())
        else:
            self._send_json(404, {"error": "not found"})

    def do_POST(self) -> None:
        """Serve an API request if its body is within the size limit and it has the token."""
        authorization = self.headers.get("Authorization", "").encode(errors="replace")
        length = self.headers.get("Content-Length", "0")
        if not (length.isdecimal() and len(length) < 10 and int(length) <= BODY_BYTES_MAX):
            self._send_json(413, {"error": f"a request may have {BODY_BYTES_MAX} bytes"})
            return
        body = self.rfile.read(int(length))
        if hmac.compare_digest(authorization, f"Bearer {self.server.token}".encode()):
            self._send_json(*self.server.respond(self.path, body))
        else:
            self._send_json(401, {"error": "Open the whole address that lab step printed."})

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def _send_json(self, status: int, value: object) -> None:
        self._send(status, "application/json", json.dumps(value).encode())

    def _send(self, status: int, kind: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Content-Security-Policy", _POLICY)
        self.send_header("X-Content-Type-Options", "nosniff")
        self.end_headers()
        self.wfile.write(body)
