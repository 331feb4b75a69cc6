"""The protocol simulator: one event heap, network, disk and fault injector for sans-IO nodes.

``Simulator`` runs nodes through the handlers of the node interface, and ``Injector`` applies
catalogue faults to it. ``Runner`` takes both through a schedule; the lab and the Raft campaigns add
only their clients and checkers. Equal arguments give an equal run in any process. It imports
nothing of Kubernetes.
"""

from kube_actors.consensus import Effects, Handlers, Status
from kube_actors.simulation.protocol.disk import CorruptDisk, Disk
from kube_actors.simulation.protocol.events import EventQueue
from kube_actors.simulation.protocol.injector import MEMBERSHIP, RESIDUAL, Injector
from kube_actors.simulation.protocol.network import Network, message_kind
from kube_actors.simulation.protocol.runner import Runner, TimeStalled
from kube_actors.simulation.protocol.simulator import RESTART_S, TICK_S, Host, Simulator
from kube_actors.simulation.protocol.states import ActiveFault
from kube_actors.simulation.protocol.targets import Targets
from kube_actors.simulation.protocol.watcher import Packet, Watcher

__all__ = [
    "MEMBERSHIP",
    "RESIDUAL",
    "RESTART_S",
    "TICK_S",
    "ActiveFault",
    "CorruptDisk",
    "Disk",
    "Effects",
    "EventQueue",
    "Handlers",
    "Host",
    "Injector",
    "Network",
    "Packet",
    "Runner",
    "Simulator",
    "Status",
    "Targets",
    "TimeStalled",
    "Watcher",
    "message_kind",
]
