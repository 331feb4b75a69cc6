"""Inter-pod plugins: PodTopologySpread and InterPodAffinity.

``inter_pod_rules`` returns the filters for one pod on the current snapshot, and
``inter_pod_scores`` scores the feasible nodes. Both read the topology counts in
``snapshot.topology_counts``.
"""

from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.inter_pod import inter_pod_affinity, pod_topology_spread
from kube_actors.scheduler.plugins.profile import Profile
from kube_actors.scheduler.plugins.rule import Rule
from kube_actors.scheduler.pods.pod import PodInfo

__all__ = ["INTER_POD_PLUGINS", "inter_pod_rules", "inter_pod_scores"]

INTER_POD_PLUGINS = frozenset({"InterPodAffinity", "PodTopologySpread"})
"""Plugins that reject a node because of the pods in its topology domain."""


def inter_pod_rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Return the inter-pod filters for a pod, in kube-scheduler's order."""
    return [*pod_topology_spread.rules(pod, snapshot), *inter_pod_affinity.rules(pod, snapshot)]


def inter_pod_scores(
    pod: PodInfo, snapshot: Snapshot, slots: list[int], profile: Profile
) -> list[list[int]]:
    """Score the nodes with PodTopologySpread and InterPodAffinity.

    Returns one list of scores, in the order of ``slots``, for each plugin that applies to the pod.
    A score ranges from 0 to 100 times the plugin's weight.
    """
    spread = pod_topology_spread.scores(pod, snapshot, slots, profile)
    affinity = inter_pod_affinity.scores(pod, snapshot, slots, profile)
    return [scores for scores in (spread, affinity) if scores is not None]
