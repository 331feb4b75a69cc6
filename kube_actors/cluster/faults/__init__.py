"""The fault injector of a running cluster: ``Cluster.faults``.

The injector holds the set of active faults. Whenever that set changes, or an actor starts, it
derives the state of every process, link, disk, clock and pod from it. So faults compose, survive
restarts and heal one by one. A fault is validated whole before anything changes.

With several processes, a node sends its responses to the masters' ``fault-replies/`` addresses.
Their mailboxes hold one message and are never read, so they give a node no way to send commands.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.cluster.faults.derived import DerivedMethods
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.injector import SUPPORTED
from kube_actors.cluster.faults.links import link_end, link_state
from kube_actors.cluster.faults.machines import Machine, cached, machine_of, most_stores_failed
from kube_actors.cluster.faults.methods import Faults
from kube_actors.cluster.faults.requests import change_faults, run_verb
from kube_actors.cluster.faults.shared import RULE_IDS, FaultSet, Inventory, SharedFaults
from kube_actors.faults import UnknownTarget

if TYPE_CHECKING:
    from kube_actors.cluster.faults.files import PodFileFaults
    from kube_actors.cluster.faults.namespace_network import RealNetworkFaults
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.cluster.faults.files": ["PodFileFaults"],
            "kube_actors.cluster.faults.namespace_network": ["RealNetworkFaults"],
        },
    )

__all__ = [
    "most_stores_failed",
    "PodFileFaults",
    "RealNetworkFaults",
    "RULE_IDS",
    "FaultSet",
    "Inventory",
    "SharedFaults",
    "cached",
    "change_faults",
    "DerivedMethods",
    "run_verb",
    "SUPPORTED",
    "FaultHandle",
    "Faults",
    "Machine",
    "link_end",
    "link_state",
    "machine_of",
    "UnknownTarget",
]
