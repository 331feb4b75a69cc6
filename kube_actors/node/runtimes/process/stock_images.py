"""Prepares a container whose image is a stock server, such as ``postgres``."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

from attrs import evolve, frozen

from kube_actors.node.images import Image
from kube_actors.node.images.stock import (
    STOCK_DIRECTORY,
    Layout,
    Server,
    lay_out,
    locate,
    missing_program,
)
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount, RuntimeRefused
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
    server: Server, config: ContainerConfig, own: Path, pod: Surroundings
) -> tuple[Image, ContainerConfig]:
    """Return the plain image and the configuration that run it. Raises RuntimeRefused, OSError.

    ``own`` gets the container's files.
    """
    program = locate(server) if pod.has_namespaces or server.name != "nginx" else None
    _require_runnable(server, config, program, pod)
    mounts = []
    if program and pod.has_namespaces and program.parts[1] not in ("usr", "bin", "sbin"):
        # The server's user may be unable to reach it, as in a home directory.
        mounts.append(Mount(_INSTALLATION, program.parents[1], True))
        program = Path(_INSTALLATION, *program.parts[-2:])
    config = _with_user(server, config, pod)
    asked = config.security
    user = (
        os.geteuid() if asked.user is None else asked.user,
        os.getegid() if asked.group is None else asked.group,
    )
    # A container's own command listens where it says, as with any other image.
    bind = "" if pod.has_own_ports or config.command else pod.ip
    port = _HTTP_PORT if pod.has_own_ports or _may_bind(_HTTP_PORT) else _UNPRIVILEGED_HTTP_PORT
    listen = f"[{pod.ip}]:{port}" if ":" in pod.ip else f"{bind}:{port}".lstrip(":")
    remove_tree(own)
    layout = lay_out(server, own, str(program or ""), user=user, listen=listen)
    mounts += _mounts(server, layout, config, has_namespaces=pod.has_namespaces)
    commands = _COMMANDS if pod.has_namespaces else str(layout.commands)
    env = {
        **server.env,
        "PATH": ":".join((commands, *([str(program.parent)] if program else ()), pod.path)),
        "KUBE_ACTORS_BIND": bind,
        "KUBE_ACTORS_OWN_PORTS": "1" * pod.has_own_ports,
    }
    entrypoint = (f"{commands}/{_ENTRYPOINT}",)
    image = Image(entrypoint, server.arguments, env, server.working_dir, {}, server.stop_signal)
    return image, evolve(config, mounts=(*mounts, *config.mounts))


def _require_runnable(
    server: Server, config: ContainerConfig, program: Path | None, pod: Surroundings
) -> None:
    """Reject a container that would start the server, if that cannot work."""
    first = next(iter((*config.command, *config.args)), server.program)
    is_implied = not config.command and (first.startswith("-") or first.endswith(".conf"))
    if server.name == "nginx" or not (first == server.program or is_implied):
        return
    if program is None:
        raise RuntimeRefused("CreateContainerError", missing_program(server))
    if server.name == "postgres" and not (pod.has_namespaces or config.command):
        text = "the stock entry for postgres needs namespaces: add an entry to the image catalogue"
        raise RuntimeRefused("CreateContainerError", text)


def _with_user(server: Server, config: ContainerConfig, pod: Surroundings) -> ContainerConfig:
    """Start as the server's user where the image does, or where root could not switch to it."""
    asked = config.security
    is_root = (os.geteuid() if asked.user is None else asked.user) == 0
    is_stuck = is_root and not pod.has_users and not config.command
    is_default = asked.user is None and not server.starts_as_root
    if not (pod.has_namespaces and (is_stuck or is_default)):
        return config
    group = server.uid if asked.group is None else asked.group
    return evolve(config, security=evolve(asked, user=server.uid, group=group))


def _may_bind(port: int) -> bool:
    """Check whether a pod on the machine's network may listen on a port."""
    with suppress(OSError, ValueError):
        if port >= int(Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text("ascii")):
            return True
    return os.geteuid() == 0


def _mounts(
    server: Server, layout: Layout, config: ContainerConfig, *, has_namespaces: bool
) -> Iterator[Mount]:
    """Yield the image's files, except those that one of the pod's volumes covers."""
    covered = {PurePosixPath(mount.container_path) for mount in config.mounts}
    for path, ours in layout.paths.items():
        inside = PurePosixPath(path)
        # As in a container engine, a volume of the image lies on top of a volume further up.
        hiding = {inside} if path in server.volumes else {inside, *inside.parents}
        if covered.isdisjoint(hiding):
            read_only = config.security.read_only_root and path not in layout.writable
            yield Mount(path, ours, read_only)
    if has_namespaces:
        yield Mount(_COMMANDS, layout.commands, True)
        words = " ".join((*config.command, *config.args)).split()
        for command in sorted(layout.commands.iterdir()):
            for path in {f"/usr/local/bin/{command.name}", f"/{command.name}"}.intersection(words):
                if not os.path.lexists(path):
                    yield Mount(path, command, True)
