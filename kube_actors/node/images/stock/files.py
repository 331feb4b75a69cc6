"""Writes the files that replace the official image's files in a stock server's container."""

import os
import shlex
import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import frozen

from kube_actors.node.images.interpreter import PYTHON
from kube_actors.node.images.stock.servers import Server

STOCK_DIRECTORY: Final = "/.kube-actors"
"""Where a container finds the entry point. Not below /run, which pods often cover with a volume."""
_SCRIPTS: Final = Path(__file__).with_name("scripts")
_STATIC_SERVER: Final = Path(__file__).with_name("static_server.py")
_MACHINE_NGINX: Final = Path("/etc/nginx")
_POSTGRES_CLIENTS: Final = (
    *("createdb", "createuser", "dropdb", "dropuser", "pg_basebackup", "pg_dump", "pg_dumpall"),
    *("pg_isready", "pg_restore", "pgbench", "psql", "reindexdb", "vacuumdb"),
)
_PAGE: Final = """<!DOCTYPE html>
<html>
<head><title>Welcome to nginx!</title></head>
<body><h1>Welcome to nginx!</h1></body>
</html>
"""


@frozen
class Layout:
    """The files of one container.

    Attributes:
        commands: The host directory with the entry point and the wrappers, for the front of PATH.
        paths: Maps paths in the container to the host's files and directories.
        writable: The container paths that stay writable under a read-only root.
    """

    commands: Path
    paths: Mapping[str, Path]
    writable: frozenset[str]


def lay_out(
    server: Server, directory: Path, program: str, *, user: tuple[int, int], listen: str
) -> Layout:
    """Write a container's files into the new ``directory``. Raises OSError.

    Args:
        server: The built-in substitute for the image.
        directory: A path that does not exist yet.
        program: The server's executable as the container sees it, or "" if there is none.
        user: The UID and GID that the container starts with.
        listen: The address and port of nginx's default site.
    """
    commands = _directory(directory / "bin")
    for name, text in _commands(server, program, commands):
        _write(commands / name, text, 0o755)
    paths = {f"/etc/{name}": _write(directory / name, text) for name, text in _users(server, *user)}
    for number, path in enumerate((*server.directories, *server.volumes)):
        paths[path] = _directory(directory / str(number), 0o777)
        with suppress(OSError):  # Without root, the container's only user owns everything.
            os.chown(paths[path], server.uid, server.uid)
    writable = set(server.volumes)
    if server.name == "nginx":
        paths |= _nginx(directory, listen)
        writable.add("/var/lib/nginx")
    return Layout(commands, paths, frozenset(writable))


def _commands(server: Server, program: str, commands: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and text of the entry point, and of each wrapper around a program."""
    family = "redis" if server.name == "valkey" else server.name
    settings = {"name": server.name, "uid": str(server.uid)}

    def script(file: str, **more: str) -> str:
        lines = (f"stock_{key}={shlex.quote(text)}\n" for key, text in (settings | more).items())
        parts = ((_SCRIPTS / name).read_text("utf-8") for name in ("shared.sh", file))
        return "".join(("#!/usr/bin/env bash\n", *lines, *parts))

    yield "docker-entrypoint.sh", script(f"{family}.sh")
    if not program:
        if family == "nginx":
            _write(commands / "static_server.py", _STATIC_SERVER.read_text("utf-8"))
            yield "nginx", script("nginx-built-in.sh", python=PYTHON)
        return
    beside = os.path.dirname(program)
    if family == "nginx":
        yield "nginx", f'#!/bin/sh\nexec {shlex.quote(program)} -c /etc/nginx/nginx.conf "$@"\n'
    if family == "postgres":
        for tool in _POSTGRES_CLIENTS:
            yield tool, script("client.sh", program=f"{beside}/{tool}", default="")
    for prefix in dict.fromkeys((server.name, "redis")) if family == "redis" else ():
        cli = f"{beside}/{server.name}-cli"
        yield f"{prefix}-cli", script("client.sh", program=cli, default="-h")
        yield f"{prefix}-server", script("redis-server.sh", program=program, role="")
        yield f"{prefix}-sentinel", script("redis-server.sh", program=program, role="--sentinel")


def _users(server: Server, uid: int, gid: int) -> Iterator[tuple[str, str]]:
    """Yield /etc/passwd and /etc/group. PostgreSQL does not start as a user without a name."""
    home = next(iter((*server.directories, *server.volumes)), "/")
    accounts = {0: ("root", "/root"), server.uid: (server.user, home), 65534: ("nobody", "/")}
    groups = {number: name for number, (name, _) in accounts.items()} | {65534: "nogroup"}
    accounts.setdefault(uid, (f"user{uid}", "/"))
    groups.setdefault(gid, f"group{gid}")
    lines = (f"{name}:x:{n}:{n}::{path}:/bin/sh\n" for n, (name, path) in accounts.items())
    yield "passwd", "".join(lines)
    yield "group", "".join(f"{name}:x:{number}:\n" for number, name in groups.items())


def _nginx(directory: Path, listen: str) -> dict[str, Path]:
    etc, html, logs = (_directory(directory / name) for name in ("etc", "html", "logs"))
    for source in (*_MACHINE_NGINX.glob("*_params"), *_MACHINE_NGINX.glob("mime.types")):
        shutil.copy(source, etc)
    if not (etc / "mime.types").exists():
        _write(etc / "mime.types", "types { text/html html; text/css css; text/javascript js; }\n")
    _write(etc / "nginx.conf", (_SCRIPTS / "nginx.conf").read_text("utf-8"))
    site = (_SCRIPTS / "default.conf").read_text("utf-8").replace("LISTEN", listen)
    _write(_directory(etc / "conf.d") / "default.conf", site)
    _write(html / "index.html", _PAGE)
    (logs / "access.log").symlink_to("/dev/stdout")
    (logs / "error.log").symlink_to("/dev/stderr")
    return {
        "/etc/nginx": etc,
        "/usr/share/nginx/html": html,
        "/var/log/nginx": logs,
        "/var/cache/nginx": _directory(directory / "cache"),
        # Debian's build keeps its temporary files here, where no manifest expects them.
        "/var/lib/nginx": _directory(directory / "temporary", 0o777),
    }


def _directory(path: Path, mode: int = 0o755) -> Path:
    path.mkdir(parents=True)
    path.chmod(mode)
    return path


def _write(path: Path, text: str, mode: int = 0o644) -> Path:
    path.write_text(text, "utf-8")
    path.chmod(mode)
    return path
