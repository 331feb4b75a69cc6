"""The users, paths, commands and versions of common servers' official images. Pure.

The facts are those of the images' Dockerfiles and entry points.
"""

import re
import signal
from collections.abc import Iterable, Mapping
from pathlib import PurePosixPath
from typing import Final

from attrs import evolve, field, frozen

_SIGQUIT: Final = 3  # Windows has no such name.
_PASSWORD_REQUIRED_SINCE: Final = {"9.4": 26, "9.5": 21, "9.6": 17, "10": 12, "11": 7, "12": 2}
"""The minor release of each series of PostgreSQL that was current in February 2020."""
_VERSIONED_DATA_SINCE: Final = 18
_LATEST_POSTGRES: Final = "18"
"""The version of a tag that names none, such as ``latest``, ``alpine`` or ``bookworm``."""
_OLD_DATA: Final = "/var/lib/postgresql/data"


@frozen
class Server:
    """An official image whose program this machine may have.

    Attributes:
        name: The name of the official image.
        arguments: The default command. Its first word is the program.
        package: The Debian package with the program.
        conda_package: The conda-forge package with the program.
        user: The name of the account that the server runs as, with its ``uid``.
        starts_as_root: Whether the entry point starts as root, and not as ``user``.
        volumes: The paths that the image declares as volumes. They are always writable.
        directories: The image's other directories that belong to ``user``.
        version: The major version that the tag names, or "".
        release: All that is known of the image's version, such as "7.2", or "".
    """

    name: str
    arguments: tuple[str, ...]
    package: str
    conda_package: str
    user: str
    uid: int
    starts_as_root: bool = True
    stop_signal: int = signal.SIGTERM
    working_dir: str = ""
    env: Mapping[str, str] = field(factory=dict, repr=False)
    volumes: tuple[str, ...] = ()
    directories: tuple[str, ...] = ()
    version: str = ""
    release: str = ""

    @property
    def program(self) -> str:
        """The name of the server's executable."""
        return self.arguments[0]


def _key_value(name: str) -> Server:
    program = f"{name}-server"
    return Server(
        name, (program,), program, program, name, 999, working_dir="/data", volumes=("/data",)
    )


SERVERS: Final[Mapping[str, Server]] = {
    "memcached": Server(
        "memcached", ("memcached",), "memcached", "memcached", "memcache", 11211, False
    ),
    "nginx": Server(
        "nginx", ("nginx", "-g", "daemon off;"), "nginx", "nginx", "nginx", 101, True, _SIGQUIT
    ),
    "postgres": Server(
        *("postgres", ("postgres",), "postgresql", "postgresql", "postgres", 999),
        stop_signal=signal.SIGINT,
        # The image's en_US.utf8 is missing on many machines.
        env={"PGDATA": _OLD_DATA, "LANG": "C.UTF-8"},
        volumes=(_OLD_DATA,),
        directories=("/var/lib/postgresql", "/run/postgresql"),
    ),
    "redis": _key_value("redis"),
    "valkey": _key_value("valkey"),
}


def server_for(name: str, tag: str) -> Server:
    """Return the built-in substitute ``name``, adjusted to the image version in ``tag``."""
    found = re.match(r"([0-9]{1,3})(\.[0-9]+){0,2}(?![0-9])", tag)
    server = evolve(SERVERS[name], version=found[1], release=found[0]) if found else SERVERS[name]
    if name != "postgres":
        return server
    if _trusts_by_default(tag):
        server = evolve(server, env={**server.env, "KUBE_ACTORS_PASSWORD_OPTIONAL": "1"})
    if "alpine" in tag:
        server = evolve(server, uid=70)
    major = server.version or _LATEST_POSTGRES
    if int(major) < _VERSIONED_DATA_SINCE:
        return server
    return evolve(
        server,
        release=server.release or major,
        env={**server.env, "PGDATA": f"/var/lib/postgresql/{major}/docker"},
        volumes=("/var/lib/postgresql",),
        directories=("/run/postgresql",),
    )


def for_mounts(server: Server, paths: Iterable[str]) -> Server:
    """Return the server for a container that has volumes at these paths.

    If a postgres tag names no version and a volume is mounted at the data path of the images before
    version 18, the server keeps its data there. The official image would refuse to start, but that
    volume may already hold data.
    """
    if server.name != "postgres" or server.version:
        return server
    if not any(PurePosixPath(path).is_relative_to(_OLD_DATA) for path in paths):
        return server
    old = SERVERS["postgres"]
    env = {**server.env, "PGDATA": _OLD_DATA, "KUBE_ACTORS_OLD_DATA": _OLD_DATA}
    return evolve(server, env=env, volumes=old.volumes, directories=old.directories)


def _trusts_by_default(tag: str) -> bool:
    """Check whether a postgres image is so old that it starts without a password."""
    found = re.match(r"(9\.[0-9]|1[0-2])\.([0-9]{1,3})", tag)
    return bool(found and int(found[2]) < _PASSWORD_REQUIRED_SINCE.get(found[1], 1000))
