"""An optional feature of the machine, and the reason and remedy if it is missing."""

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
    """Why a feature does not work, and the remedy, which is a shell command where possible."""

    reason: str
    remedy: str

    def __str__(self) -> str:
        return f"{self.reason} (to fix it: {self.remedy})"


class Feature:
    """A Linux feature, such as network namespaces or FUSE, that a machine may lack.

    Attributes:
        name: The feature's name in messages.
        cost: What the user cannot do if the feature is missing.
    """

    def __init__(self, name: str, cost: str, attempt: Callable[[], Lack | None]) -> None:
        self.name, self.cost = name, cost
        self._attempt, self._works = attempt, False

    def lack(self) -> Lack | None:
        """Try the feature, and return why it does not work, or None. Blocks.

        Only a success is cached, because the user may fix a failure meanwhile.
        """
        if sys.platform != "linux":
            return Lack("it needs Linux", "use WSL or a virtual machine")
        lack = None if self._works else self._attempt()
        self._works = lack is None
        return lack

    def obstacle(self) -> str:
        """Return a message on why the feature is missing and how to fix that; "" if it works."""
        return str(self.lack() or "")


def find_program(name: str) -> str | None:
    """Find a program on $PATH or in the system directories, such as /usr/sbin."""
    return shutil.which(name, path=f"{os.environ.get('PATH', os.defpath)}:{_SYSTEM_PATH}")


def install(*packages: str) -> str:
    """Return the shell command that installs packages, given their Debian and Ubuntu names."""
    return f"sudo apt-get install {' '.join(packages)}"


def sysctl(name: str) -> str:
    """Return the value of a sysctl, or "" if the kernel does not have it."""
    with suppress(OSError):
        return Path("/proc/sys", *name.split(".")).read_text().strip()
    return ""


def in_container() -> bool:
    """Check whether this process runs in a container of Docker, Podman or Kubernetes."""
    return any(map(os.path.exists, _CONTAINER_MARKS)) or "KUBERNETES_SERVICE_HOST" in os.environ
