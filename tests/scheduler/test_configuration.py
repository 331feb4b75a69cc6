"""A scheduler's configuration file is followed, or refused where it says what is not done."""

from random import Random
from typing import Any

import pytest

from kube_actors.api.manifest import InvalidConfiguration
from kube_actors.scheduler import read_scheduler
from kube_actors.scheduler.cycle import Placement, schedule
from tests.scheduler.test_cycle import cluster, node, pod

HEAD = b"apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"


def test_a_profile_that_packs_fills_the_fullest_node_first() -> None:
    text = b"""
podMaxBackoffSeconds: 30
profiles:
- schedulerName: default-scheduler
- schedulerName: packing
  plugins:
    score:
      disabled: [{name: NodeResourcesBalancedAllocation}]
      enabled: [{name: NodeResourcesFit, weight: 5}]
  pluginConfig:
  - name: NodeResourcesFit
    args:
      scoringStrategy:
        type: MostAllocated
        resources: [{name: cpu, weight: 1}]
"""
    read = read_scheduler(HEAD + text)
    assert read.queue_times.max_backoff_s == 30.0
    spreading, packing = read.profiles
    snapshot = cluster(node("n1"), node("n2"), pods=(pod("a", cpu="1", on="n1"),))
    places = []
    for profile in (spreading, packing):
        found = schedule(pod("b", cpu="1"), snapshot, start=0, random=Random(1), profile=profile)
        assert isinstance(found, Placement)
        places.append(found.node_name)
    assert places == ["n2", "n1"]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (b"extenders: [{urlPrefix: x, evictVerb: y}]", "evictVerb"),
        (b"profiles: [{plugins: {filter: {disabled: [{name: NodeName}]}}}]", "filter"),
        (b"profiles: [{plugins: {score: {enabled: [{name: Mine}]}}}]", "Mine"),
        (b"profiles: [{pluginConfig: [{name: VolumeBinding, args: {}}]}]", "VolumeBinding"),
        (
            b"profiles: [{pluginConfig: [{name: NodeResourcesFit, args: {ignoredGroups: [a]}}]}]",
            "ignoredGroups",
        ),
        (b"profiles: [{plugins: {multiPoint: {disabled: [{name: NodePorts}]}}}]", "NodePorts"),
        (b"profiles: [{plugins: {preScore: {disabled: [{name: '*'}]}}}]", "still scores"),
        (b"profiles: [{plugins: {postFilter: {enabled: [{name: Mine}]}}}]", "postFilter"),
        (
            b"profiles: [{pluginConfig: [{name: NodeAffinity, args: {addedAffinity: {a: 1}}}]}]",
            "unknown field a",
        ),
        (b"profiles: [{}, {}]", "profiles"),
        (b"podInitialBackoffSeconds: 20", "podMaxBackoffSeconds"),
        (b"percentageOfNodesToScore: 101", "percentage"),
    ],
)
def test_what_is_not_done_here_is_refused_by_its_place(text: bytes, said: str) -> None:
    with pytest.raises(InvalidConfiguration, match=said):
        read_scheduler(HEAD + text)


def test_weights_and_spread_are_the_profiles_own() -> None:
    text = b"""
profiles:
- plugins: {score: {disabled: [{name: "*"}], enabled: [{name: ImageLocality}]}}
  pluginConfig:
  - name: PodTopologySpread
    args:
      defaultingType: List
      defaultConstraints: [{maxSkew: 2, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway}]
  - {name: InterPodAffinity, args: {hardPodAffinityWeight: 7}}
"""
    (profile,) = read_scheduler(HEAD + text).profiles
    weights: dict[str, Any] = {name: weight for name, weight in profile.weights.items() if weight}
    assert weights == {"ImageLocality": 1}
    assert (profile.default_spread, profile.hard_pod_affinity_weight) == ((("rack", 2),), 7)
