"""The simulated network of a cluster, for pods that run Python code on simulated nodes.

Pods, nodes, masters and the embedding program are hosts on it. Between them lie cluster DNS,
Services, NetworkPolicies and the injected faults. Nothing on it leaves the process, and a cluster
loads this package only when something needs it.
"""

from kube_actors.cluster.programs.refusals import Refusal
from kube_actors.cluster.programs.wiring import ProgramWiring

__all__ = ["ProgramWiring", "Refusal"]
