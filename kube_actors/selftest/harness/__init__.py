"""The harness that the store and cluster simulations share. It imports neither of them.

It has their base classes and fault patterns, a logging network, a faulty disk with its
mutants, a crash monitor, the impatient administrator and the store's coverage points.
"""

from kube_actors.selftest.harness.administrator import (
    ADMINISTRATION_INVARIANTS,
    COMMAND_S,
    Administrator,
    Response,
)
from kube_actors.selftest.harness.commands import draw_commands
from kube_actors.selftest.harness.disk import DiskOperation, SimulatedDisk
from kube_actors.selftest.harness.disk_bugs import (
    drops_synced_writes,
    opens_corrupt_log,
    rebuilds_with_old_member_id,
)
from kube_actors.selftest.harness.hashes import differing_hashes
from kube_actors.selftest.harness.history import (
    FIRST_REVISION,
    ReportedHistory,
    describe_events,
    same_events,
)
from kube_actors.selftest.harness.injector import (
    DAMAGING,
    POWER_OFF_S,
    ActiveFault,
    ScheduleInjector,
    damage_disk,
)
from kube_actors.selftest.harness.network_log import LoggedNetwork, lane_of
from kube_actors.selftest.harness.patterns import (
    DISK_PATTERNS,
    NETWORK_PATTERNS,
    PERMANENT_PATTERNS,
    PROCESS_PATTERNS,
    Pattern,
)
from kube_actors.selftest.harness.simulator import ActorSimulation
from kube_actors.selftest.harness.store_coverage import STORE_COVERAGE_POINTS

__all__ = [
    "ADMINISTRATION_INVARIANTS",
    "ActiveFault",
    "ActorSimulation",
    "Administrator",
    "COMMAND_S",
    "DAMAGING",
    "DISK_PATTERNS",
    "DiskOperation",
    "FIRST_REVISION",
    "LoggedNetwork",
    "NETWORK_PATTERNS",
    "PERMANENT_PATTERNS",
    "POWER_OFF_S",
    "PROCESS_PATTERNS",
    "Pattern",
    "ReportedHistory",
    "Response",
    "STORE_COVERAGE_POINTS",
    "ScheduleInjector",
    "SimulatedDisk",
    "damage_disk",
    "describe_events",
    "differing_hashes",
    "draw_commands",
    "drops_synced_writes",
    "lane_of",
    "opens_corrupt_log",
    "rebuilds_with_old_member_id",
    "same_events",
]
