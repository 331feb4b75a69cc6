"""Prepares a container whose image is a stock server, such as ``postgres``."""

import os
import signal
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

from attrs import evolve, frozen

from kube_actors.host import is_real_root
from kube_actors.node.images import Image, resolve_user
from kube_actors.node.images.stock import (
    STOCK_DIRECTORY,
    Layout,
    Server,
    for_mounts,
    lay_out,
    locate,
    missing_program,
)
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount, RuntimeRefused
from kube_actors.node.runtimes.security import Security
from kube_actors.serialization import remove_tree

_COMMANDS, _INSTALLATION = f"{STOCK_DIRECTORY}/bin", f"{STOCK_DIRECTORY}/installation"
_ENTRYPOINT: Final = "docker-entrypoint.sh"
_HTTP_PORT, _UNPRIVILEGED_HTTP_PORT = 80, 8080


@frozen
class Surroundings:
    """What a pod offers its containers.

    Attributes:
        ip: The pod's address.
        path: The PATH of its containers.
        has_namespaces: Whether volumes are at their own paths.
        has_users: Whether a container can switch between users.
        has_own_ports: Whether the pod has a network namespace, and not the machine's ports.
    """

    ip: str
    path: str
    has_namespaces: bool
    has_users: bool
    has_own_ports: bool


def prepare(
    server: Server, entry: Image, config: ContainerConfig, own: Path, pod: Surroundings
) -> tuple[Image, ContainerConfig]:
    """Return the plain image and the configuration that run it. Raises RuntimeRefused, OSError.

    ``entry`` is what the catalogue adds to the server, and ``own`` gets the container's files.
    """
    server = for_mounts(server, (mount.container_path for mount in config.mounts))
    program = locate(server) if pod.has_namespaces or server.name != "nginx" else None
    command = config.command or entry.entrypoint
    arguments = entry.arguments or (() if entry.entrypoint else server.arguments)
    _require_runnable(server, command, config.args or arguments, program, pod)
    mounts = []
    if program and pod.has_namespaces and program.parts[1] not in ("usr", "bin", "sbin"):
        # The server's user may be unable to reach it, as in a home directory.
        mounts.append(Mount(_INSTALLATION, program.parents[1], True))
        program = Path(_INSTALLATION, *program.parts[-2:])
    named = _user_of(server, entry, pod)
    uid, gid = _identity(config.security, named)
    if uid == 0 and pod.has_namespaces and not (pod.has_users or command):
        # The entry point could not switch to the server's user.
        uid = gid = server.uid
        config = evolve(config, security=evolve(config.security, user=uid, group=gid))
    # A container's own command listens where it says, as with any other image.
    bind = "" if pod.has_own_ports or command else pod.ip
    port = _HTTP_PORT if pod.has_own_ports or _may_bind(_HTTP_PORT) else _UNPRIVILEGED_HTTP_PORT
    listen = f"[{pod.ip}]:{port}" if ":" in pod.ip else f"{bind}:{port}".lstrip(":")
    remove_tree(own)
    layout = lay_out(server, own, str(program or ""), user=(uid, gid), listen=listen)
    mounts += _mounts(server, layout, entry, config, has_namespaces=pod.has_namespaces)
    commands = _COMMANDS if pod.has_namespaces else str(layout.commands)
    env = {
        **server.env,
        "PATH": ":".join((commands, *([str(program.parent)] if program else ()), pod.path)),
        "KUBE_ACTORS_BIND": bind,
        "KUBE_ACTORS_OWN_PORTS": "1" if pod.has_own_ports else "",
        **entry.env,
    }
    image = Image(
        entry.entrypoint or (f"{commands}/{_ENTRYPOINT}",),
        arguments,
        env,
        entry.working_dir or server.working_dir,
        entry.directories,
        server.stop_signal if entry.stop_signal == signal.SIGTERM else entry.stop_signal,
        named,
    )
    return image, evolve(config, mounts=(*mounts, *config.mounts))


def _require_runnable(
    server: Server,
    command: Sequence[str],
    arguments: Sequence[str],
    program: Path | None,
    pod: Surroundings,
) -> None:
    """Reject a container that would start the server, if that cannot work."""
    first = (command or arguments)[0]
    is_implied = not command and (first.startswith("-") or first.endswith(".conf"))
    if server.name == "nginx" or not (first == server.program or is_implied):
        return
    if program is None:
        raise RuntimeRefused("CreateContainerError", missing_program(server))
    if server.name == "postgres" and not (pod.has_namespaces or command):
        text = "the built-in substitute for postgres needs namespaces: add a catalogue entry"
        raise RuntimeRefused("CreateContainerError", text)


def _user_of(server: Server, entry: Image, pod: Surroundings) -> int | str | None:
    """Return the image's user, with the server's name as numbers; None for the node's user."""
    if entry.user == server.user or (entry.user is None and not server.starts_as_root):
        return f"{server.uid}:{server.uid}" if pod.has_namespaces else None
    return entry.user


def _identity(security: Security, user: int | str | None) -> tuple[int, int]:
    """Return the UID and GID with which a container starts."""
    uid, gid = security.user, None
    if uid is None and user is not None:
        with suppress(ValueError):  # The pod reports it.
            uid, gid = resolve_user(user)
    gid = gid if security.group is None else security.group
    return os.geteuid() if uid is None else uid, os.getegid() if gid is None else gid


def _may_bind(port: int) -> bool:
    """Check whether a pod on the machine's network may listen on a port."""
    with suppress(OSError, ValueError):
        if port >= int(Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text("ascii")):
            return True
    return is_real_root()


def _mounts(
    server: Server, layout: Layout, entry: Image, config: ContainerConfig, *, has_namespaces: bool
) -> Iterator[Mount]:
    """Yield the image's files, except those that a volume or the entry's own files cover."""
    covered = set(
        map(PurePosixPath, (*entry.directories, *(m.container_path for m in config.mounts)))
    )
    for path, ours in layout.paths.items():
        inside = PurePosixPath(path)
        # As in a container engine, a volume of the image lies on top of a volume further up.
        hiding = {inside} if path in server.volumes else {inside, *inside.parents}
        if covered.isdisjoint(hiding):
            read_only = config.security.read_only_root and path not in layout.writable
            yield Mount(path, ours, read_only)
    if has_namespaces:
        yield Mount(_COMMANDS, layout.commands, True)
        words = " ".join((*config.command, *config.args, *entry.entrypoint)).split()
        for command in sorted(layout.commands.iterdir()):
            for path in {f"/usr/local/bin/{command.name}", f"/{command.name}"}.intersection(words):
                if not os.path.lexists(path) and path not in entry.directories:
                    yield Mount(path, command, True)
