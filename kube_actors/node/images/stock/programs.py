"""Finds a stock server's program on this machine."""

import os
import re
import shutil
from glob import glob
from pathlib import Path
from typing import Final

from kube_actors.node.images.stock.servers import Server

SYSTEM_DIRECTORIES: tuple[str, ...] = ("/usr/local/sbin", "/usr/sbin", "/sbin")
"""Where distributions put servers. An ordinary user's PATH lacks them."""
POSTGRES_DIRECTORIES: tuple[str, ...] = ("/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin")
_BUILT_IN: Final = "a built-in server for static files"


def locate(server: Server) -> Path | None:
    """Return the server's executable, in the directory that also has its tools, or None.

    Of several versions of PostgreSQL, the tag's comes first, then the one on PATH, then the newest.
    """
    patterns = POSTGRES_DIRECTORIES if server.name == "postgres" else ()
    versioned = sorted((each for p in patterns for each in glob(p)), key=_version, reverse=True)
    wanted = [each for each in versioned if str(_version(each)) == server.version]
    path = os.pathsep.join((*wanted, *os.get_exec_path(), *SYSTEM_DIRECTORIES, *versioned))
    if (found := shutil.which(server.program, path=path)) is None:
        return None
    # Follow a link into the installation, but keep the name: Redis chooses its role by it.
    beside_target = Path(found).resolve().with_name(server.program)
    return beside_target if beside_target.exists() else Path(found).absolute()


def missing_program(server: Server) -> str:
    """Say that this machine lacks the server's program, and how to get it."""
    return (
        f"{server.program} is not installed on this machine: install the package {server.package} "
        f"(Debian, Ubuntu) or {server.conda_package} (conda-forge)"
    )


def describe(server: Server) -> str:
    """Say what runs for the server on this machine; "" if nothing can."""
    if program := locate(server):
        return str(program)
    return f"{_BUILT_IN}, because {missing_program(server)}" if server.name == "nginx" else ""


def _version(directory: str) -> int:
    found = re.search(r"[0-9]+", Path(directory).parent.name)
    return int(found[0]) if found else 0
