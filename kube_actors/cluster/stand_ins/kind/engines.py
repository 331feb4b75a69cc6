"""Keeps the real kind, under any name and as a Go library, away from the container engines.

kind runs an engine's command from ``$PATH``, and marks its nodes with a label. Before it creates,
changes or deletes a cluster, it lists the containers with that label, and stops if that fails. So
the command finds wrappers first, which refuse the label and pass on everything else.
"""

import os
import shlex
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from kube_actors.cluster.stand_ins.server import Invocation, Program, Refused

_ENGINES: Final = ("docker", "podman", "nerdctl", "nerdctl.lima", "finch")
"""The commands of kind's node providers."""
_LABEL: Final = "io.x-k8s.kind.cluster"
_WRAPPER: Final = """#!/bin/sh
case "$*" in *{label}*) exec {refusal} ;; esac
exec {engine} "$@"
"""


async def _refuse(_: Invocation) -> int:
    raise Refused(
        f"the label {_LABEL} belongs to real kind clusters. The command has started the real kind, "
        "by a path such as bin/kind or as a Go library: let it run the `kind` in $PATH, as with "
        "`make -o kind KIND=kind`"
    )


ENGINE_PROGRAMS: Final[Mapping[str, Program]] = {f"refusals/{name}": _refuse for name in _ENGINES}


def guard_engines(scripts: Path) -> None:
    """Write a wrapper for each engine that is installed. ``scripts`` has ``ENGINE_PROGRAMS``."""
    for name in _ENGINES:
        if engine := shutil.which(name):
            text = _WRAPPER.format(
                label=_LABEL,
                refusal=shlex.quote(str(scripts / "refusals" / name)),
                engine=shlex.quote(os.path.abspath(engine)),
            )
            (scripts / name).write_bytes(os.fsencode(text))
            (scripts / name).chmod(0o700)
