"""The features of this machine that real pods need."""

import sys
from typing import Final

from kube_actors.cli.pod_programs.choice import Machine
from kube_actors.host.features import NFTABLES, PTRACE


def _process_obstacle() -> str:
    return "" if sys.platform == "linux" else "process pods need Linux"


THIS_MACHINE: Final = Machine(_process_obstacle, PTRACE.obstacle, NFTABLES.obstacle)
