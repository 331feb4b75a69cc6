"""Stands in for nginx on a machine that lacks it: serves one directory on one port.

It runs as a script in the container, with only the standard library. It uses only the first
``listen`` and ``root`` of the configuration, and logs the ignored directives that would change the
responses.
"""

import os
import re
import signal
import socket
import sys
from functools import partial
from glob import glob
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import TCPServer

_IGNORED = r"\w+_pass|return|rewrite|try_files|alias|auth_basic|ssl_certificate"


def read_site(text: str) -> tuple[str, int, str, list[str]]:
    """Return a configuration's address, port and root, and the directives that are ignored."""
    text = re.sub(r"#.*", "", text)

    def values(name: str) -> list[tuple[str, str]]:
        return re.findall(rf"(?:^|[;{{}}])\s*({name})\s+([^\s;]+)", text, re.MULTILINE)

    listens = (re.fullmatch(r"(?:(.+):)?([0-9]+)", value) for _, value in values("listen"))
    host, port = next((found.groups("") for found in listens if found), ("", "80"))
    root = next((value.strip("\"'") for _, value in values("root")), "/usr/share/nginx/html")
    return host.strip("[]*"), int(port), root, sorted({name for name, _ in values(_IGNORED)})


class _Server(ThreadingHTTPServer):
    def server_bind(self) -> None:
        TCPServer.server_bind(self)  # HTTPServer would wait for a reverse lookup of its address.


class _Handler(SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server_version = "nginx-stand-in"


def main() -> None:
    """Serve until SIGQUIT, SIGTERM or SIGINT."""
    top = os.environ.get("KUBE_ACTORS_ROOT", "").rstrip("/")
    files = (*sorted(glob(f"{top}/etc/nginx/conf.d/*.conf")), *glob(f"{top}/etc/nginx/nginx.conf"))
    host, port, root, ignored = read_site(
        "\n".join(Path(file).read_text("utf-8", "replace") for file in files)
    )
    host = os.environ.get("KUBE_ACTORS_BIND") or host
    for number in (signal.SIGQUIT, signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: os._exit(0))
    sys.stderr.write(
        f"nginx is not installed on this machine, so a built-in server serves {root} on port "
        f"{port}{f' and ignores {chr(32).join(ignored)}' if ignored else ''}. "
        "For the real nginx, install the package nginx.\n"
    )
    _Server.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        server = _Server((host, port), partial(_Handler, directory=top + root))
    except OSError as error:
        sys.exit(f"cannot listen on port {port}: {error.strerror}")
    server.serve_forever()


if __name__ == "__main__":
    main()
