"""A feature of the machine, and its lack."""

import os
import shutil
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

_SYSTEM_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_CONTAINER_MARKS: Final = ("/.dockerenv", "/run/.containerenv")


class Lack(NamedTuple):
    """Why a feature does not work, and what to do about it; a command, if one helps."""

    reason: str
    remedy: str

    def __str__(self) -> str:
        return f"{self.reason} (to mend it: {self.remedy})"


class Feature:
    """Something that needs Linux, and may still be missing there.

    Attributes:
        name: What it is called.
        cost: What does not work without it.
    """

    def __init__(self, name: str, cost: str, attempt: Callable[[], Lack | None]) -> None:
        self.name, self.cost = name, cost
        self._attempt, self._works = attempt, False

    def lack(self) -> Lack | None:
        """Try it, blocking, unless it has worked before. A lack may have been mended meanwhile."""
        if sys.platform != "linux":
            return Lack("it needs Linux", "use WSL or a virtual machine")
        lack = None if self._works else self._attempt()
        self._works = lack is None
        return lack

    def obstacle(self) -> str:
        """Return the lack as a part of a message, or ""."""
        return str(self.lack() or "")


def find_program(name: str) -> str | None:
    """Return the path of a program, also where only root's $PATH would have it."""
    return shutil.which(name, path=f"{os.environ.get('PATH', os.defpath)}:{_SYSTEM_PATH}")


def install(*packages: str) -> str:
    """Return the command that installs packages, by their names in Debian and Ubuntu."""
    return f"sudo apt-get install {' '.join(packages)}"


def sysctl(name: str) -> str:
    """Return a setting of the kernel, or "" if it has none of this name."""
    with suppress(OSError):
        return Path("/proc/sys", *name.split(".")).read_text().strip()
    return ""


def in_container() -> bool:
    """Check for the marks that Docker, Podman and a kubelet leave."""
    return any(map(os.path.exists, _CONTAINER_MARKS)) or "KUBERNETES_SERVICE_HOST" in os.environ
