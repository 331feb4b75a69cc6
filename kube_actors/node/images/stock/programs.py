"""Finds a stock server's program on this machine."""

import os
import re
import shutil
import subprocess
from contextlib import suppress
from functools import cache
from glob import glob
from pathlib import Path
from typing import Final

from kube_actors.host import run_child
from kube_actors.node.images.stock.servers import Server

SYSTEM_DIRECTORIES: tuple[str, ...] = ("/usr/local/sbin", "/usr/sbin", "/sbin")
"""Where distributions put servers. An ordinary user's PATH lacks them."""
POSTGRES_DIRECTORIES: tuple[str, ...] = ("/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin")
_VERSION_TIMEOUT_S: Final = 5
_BUILT_IN: Final = "a built-in server for static files"


def locate(server: Server) -> Path | None:
    """Return the server's executable, in the directory that also has its tools, or None.

    If several versions of PostgreSQL are installed, the version in the image's tag is preferred,
    then the version on PATH, then the newest.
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
    """Return a message that names the missing program and the packages that provide it."""
    return (
        f"{server.program} is not installed on this machine: install the package {server.package} "
        f"(Debian, Ubuntu) or {server.conda_package} (conda-forge)"
    )


def describe(server: Server) -> str:
    """Describe the program that runs for the server on this machine; "" if there is none."""
    if program := locate(server):
        return f"{program}{other_version(server)}"
    return f"{_BUILT_IN}, because {missing_program(server)}" if server.name == "nginx" else ""


def other_version(server: Server) -> str:
    """Return a clause such as " (version 7.0.15, not 8.8)", unless the image's version runs."""
    program = locate(server)
    option = "-v" if server.name == "nginx" else "--version"
    return version_clause(_reported_version(program, option), server.release) if program else ""


def version_clause(running: str, wanted: str) -> str:
    """Return a clause with the ``running`` version; "" if it matches ``wanted`` or is unknown."""
    if not running or f"{running}.".startswith(f"{wanted}."):
        return ""
    return f" (version {running}, not {wanted})" if wanted else f" (version {running})"


@cache
def _reported_version(program: Path, option: str) -> str:
    with suppress(OSError, subprocess.TimeoutExpired):
        done = run_child([str(program), option], timeout_s=_VERSION_TIMEOUT_S)
        found = re.search(rb"[0-9]+(\.[0-9]+)+", done.stdout + done.stderr)
        return found[0].decode() if found and not done.returncode else ""
    return ""


def _version(directory: str) -> int:
    found = re.search(r"[0-9]+", Path(directory).parent.name)
    return int(found[0]) if found else 0
