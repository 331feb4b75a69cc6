"""A scheduler's configuration file is followed, or refused where it says what is not done."""

from pathlib import Path
from random import Random
from typing import Any

import attrs
import pytest

from kube_actors.api.manifest import InvalidConfiguration
from kube_actors.scheduler import Profile, load_scheduler, read_scheduler
from kube_actors.scheduler.configuration.process import Rate
from kube_actors.scheduler.cycle import Placement, schedule
from kube_actors.scheduler.plugins.profile import WEIGHTS
from tests.scheduler.test_cycle import cluster, node, pod

HEAD = b"apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
BY_RACK = "{maxSkew: 1, topologyKey: rack, whenUnsatisfiable: DoNotSchedule}"


def configured(plugin: str, args: str) -> bytes:
    return f"profiles: [{{pluginConfig: [{{name: {plugin}, args: {{{args}}}}}]}}]".encode()


def test_what_kube_scheduler_writes_of_its_defaults_is_our_default() -> None:
    read = load_scheduler(Path(__file__).parent / "recorded" / "default_configuration.yaml")
    assert read.profiles == (Profile(weights=WEIGHTS),)
    assert attrs.astuple(read.election) == (True, "kube-scheduler", (15, 10, 2))
    assert read.rate == Rate(50, 100)


def test_plugins_that_are_always_there_may_be_named_anew() -> None:
    again = b"{disabled: [{name: '*'}], enabled: [{name: DefaultBinder}]}"
    read = read_scheduler(HEAD + b"profiles: [{plugins: {bind: %s}}]" % again)
    assert read.profiles == read_scheduler(HEAD).profiles


@pytest.mark.parametrize(("ignored", "where"), [("false", "n1"), ("true", "n2")])
def test_what_placed_pods_prefer_may_be_ignored(ignored: str, where: str) -> None:
    args = f"ignorePreferredTermsOfExistingPods: {ignored}"
    (profile,) = read_scheduler(HEAD + configured("InterPodAffinity", args)).profiles
    term = {"labelSelector": {}, "topologyKey": "kubernetes.io/hostname"}
    wish = {
        "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm": term}]
    }
    friendly = pod("a", cpu="1", on="n1", affinity={"podAffinity": wish})
    snapshot = cluster(node("n1"), node("n2"), pods=(friendly,))
    found = schedule(pod("b"), snapshot, start=0, random=Random(1), profile=profile)
    assert isinstance(found, Placement)
    assert found.node_name == where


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
        (configured("NodePorts", ""), "NodePorts"),
        (configured("VolumeBinding", "bindTimeoutSeconds: 5"), "bindTimeoutSeconds.*leave this"),
        (configured("DynamicResources", "filterTimeout: 1s"), "filterTimeout.*leave this"),
        (configured("DefaultPreemption", "minCandidateNodesPercentage: 101"), "0 to 100"),
        (configured("NodeResourcesBalancedAllocation", "resources: [{name: a}]"), "cpu and memory"),
        (configured("NodeResourcesFit", "ignoredResourceGroups: [a/b]"), "can't contain"),
        (configured("PodTopologySpread", f"defaultConstraints: [{BY_RACK}]"), "must be List"),
        (b"profiles: [{pluginConfig: [{name: NodeAffinity}, {name: NodeAffinity}]}]", "twice"),
        (b"profiles: [{plugins: {bind: {disabled: [{name: '*'}]}}}]", "DefaultBinder cannot"),
        (b"profiles: [{plugins: {permit: {enabled: [{name: Coscheduling}]}}}]", "Coscheduling"),
        (b"clientConnection: {kubeconfig: scheduler.conf}", "kubeconfig.*leave this out"),
        (b"leaderElection: {resourceNamespace: mine}", "kube-system only"),
        (b"leaderElection: {resourceName: A/b}", "resourceName.*RFC 1123"),
        (b"leaderElection: {leaseDuration: 5s}", "above renewDeadline"),
        (b"leaderElection: {retryPeriod: soon}", "retryPeriod.*such as"),
        (b"parallelism: 0", "greater than 0"),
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
    (spread,) = profile.default_spread or ()
    assert (spread["topologyKey"], spread["maxSkew"]) == ("rack", 2)
    assert profile.hard_pod_affinity_weight == 7
