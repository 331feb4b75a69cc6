"""Gives the stock entries for busybox and alpine the applets of this machine's busybox."""

import shutil
import subprocess
from functools import cache
from pathlib import Path
from typing import Final

from attrs import evolve

from kube_actors.node.images import Image
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount

_APPLETS: Final = "/.kube-actors/applets"
_LIST_S_MAX: Final = 10.0


@cache
def _missing_applets() -> dict[str, str]:
    """Map each applet that is not a program of this machine to the path of its busybox."""
    if (program := shutil.which("busybox")) is None:
        return {}
    try:
        names = subprocess.check_output([program, "--list"], text=True, timeout=_LIST_S_MAX)
    except (OSError, subprocess.SubprocessError):
        return {}
    return {name: program for name in names.split() if "/" not in name and not shutil.which(name)}


def add_applets(
    image: Image, config: ContainerConfig, own: Path, path: str, *, has_namespaces: bool
) -> tuple[Image, ContainerConfig]:
    """Put links to the applets into the directory ``own``, and that at the end of ``path``.

    Raises OSError.
    """
    if not (applets := _missing_applets()):
        return image, config
    own.mkdir(parents=True, exist_ok=True)
    own.chmod(0o755)
    for name, program in applets.items():
        if not (own / name).is_symlink():
            (own / name).symlink_to(program)
    if has_namespaces:
        config = evolve(config, managed=(Mount(_APPLETS, own, True), *config.managed))
    return evolve(image, env={"PATH": f"{path}:{_APPLETS if has_namespaces else own}"}), config
