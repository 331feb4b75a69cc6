"""Rounds of an autoscaler about a Deployment, with the answers that the API would give."""

import pytest
from attrs import define, evolve, field

from kube_actors.api import BUILTIN, errors
from kube_actors.controllers.autoscaling.autoscaler import AUTOSCALER, Scaling
from kube_actors.controllers.loop import (
    Discover,
    Emit,
    Failure,
    Patch,
    Put,
    Question,
    Remember,
    Round,
)
from tests.controllers.rights import check_rights, flattened
from tests.controllers.world import START_S, timestamp

SCALE = "/apis/apps/v1/namespaces/default/deployments/web/scale"
CUSTOM = "/apis/custom.metrics.k8s.io"
QUEUE = evolve(BUILTIN.find("jobs"), group="a.io", kind="Queue", plural="queues")


def autoscaler(**spec):
    cpu = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "default", "uid": "u", "resourceVersion": "1"},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "minReplicas": 1,
            "maxReplicas": 10,
            "metrics": [{"type": "Resource", "resource": cpu}],
            **spec,
        },
    }


@define
class Rounds:
    """A Deployment of ``replicas`` pods that each use so many thousandths of a processor."""

    replicas: int = 2
    use: int = 900
    broken: dict = field(factory=dict)
    more: dict = field(factory=dict)
    memory: object = None
    now_s: float = START_S
    failure: Failure | None = None
    rivals: tuple[str, ...] = ()
    versions: tuple[str, ...] = ("v1beta1",)
    scales_to_zero: bool = False

    def answer(self, question):
        if isinstance(question, Discover):
            return BUILTIN.with_kind(QUEUE)
        path = question.path
        for part, answer in self.broken.items():
            if part in path:
                return answer
        for part, answer in self.more.items():
            if part in path:
                return {"items": answer}
        if path == CUSTOM:
            return {"versions": [{"version": each} for each in self.versions]}
        if path == SCALE:
            status = {"replicas": self.replicas, "selector": "app=web"}
            return {"kind": "Scale", "metadata": {"name": "web"}, "status": status} | {
                "spec": {"replicas": self.replicas}
            }
        assert question.query == (("labelSelector", "app=web"),)
        return {"items": [self._item(path, place) for place in range(self.replicas)]}

    def _item(self, path, place):
        meta = {"name": f"web-{place}"}
        if path.startswith("/apis/metrics.k8s.io"):
            usage = {"cpu": f"{self.use}m"}
            when = {"timestamp": timestamp(self.now_s), "window": "1m0s"}
            return {"metadata": meta, "containers": [{"name": "a", "usage": usage}], **when}
        ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(START_S - 900)}
        status = {"phase": "Running", "startTime": timestamp(START_S - 901), "conditions": [ready]}
        requests = {"resources": {"requests": {"cpu": "1"}}}
        return {"metadata": meta, "spec": {"containers": [{"name": "a", **requests}]}} | {
            "status": status
        }

    def decide(self, obj):
        answers = {}
        while True:
            when = (self.now_s, timestamp(self.now_s))
            round_ = Round(*when, self.failure, dict(answers), memory=self.memory)
            effects = AUTOSCALER.decide(Scaling(obj, self.rivals, self.scales_to_zero), round_)
            check_rights(AUTOSCALER, effects)
            asked = [one for one in effects if isinstance(one, Question) and one not in answers]
            if not asked:
                break
            answers |= {one: self.answer(one) for one in asked}
        for effect in effects:
            if isinstance(effect, Remember):
                self.memory = effect.value
            if isinstance(effect, Put):
                self.replicas = effect.object["spec"]["replicas"]
        self.now_s += 15
        return effects


def conditions(effects):
    status = next(one.body["status"] for one in flattened(effects) if isinstance(one, Patch))
    return {one["type"]: (one["status"], one["reason"]) for one in status["conditions"]}


def test_a_busy_workload_grows_and_a_quiet_one_shrinks_when_it_has_been_quiet_for_long():
    rounds, obj = Rounds(replicas=2, use=900), autoscaler()
    effects = rounds.decide(obj)
    assert rounds.replicas == 4
    assert conditions(effects) == {
        "AbleToScale": ("True", "SucceededRescale"),
        "ScalingActive": ("True", "ValidMetricFound"),
        "ScalingLimited": ("False", "DesiredWithinRange"),
    }
    (put,) = (one for one in effects if isinstance(one, Put))
    why = "cpu resource utilization (percentage of request) above target"
    assert put.announce.done_message == f"New size: 4; reason: {why}"
    rounds.use = 100
    for _ in range(19):
        rounds.decide(obj)
        assert rounds.replicas == 4
    rounds.decide(obj)
    assert rounds.replicas == 1


@pytest.mark.parametrize(("replicas", "expected"), [(0, 0), (1, 3), (20, 10), (5, 5)])
def test_bounds_hold_without_a_metric_and_nothing_is_left_alone(replicas, expected):
    rounds = Rounds(replicas=replicas, use=500)
    rounds.decide(autoscaler(minReplicas=3))
    assert rounds.replicas == expected


def test_of_several_metrics_the_greediest_decides_and_a_missing_one_forbids_shrinking():
    queue = {"metric": {"name": "queue"}, "target": {"type": "AverageValue", "averageValue": "10"}}
    metrics = [*autoscaler()["spec"]["metrics"], {"type": "External", "external": queue}]
    obj = autoscaler(metrics=metrics)
    rounds = Rounds(replicas=3, use=500, more={"external.metrics": [{"value": "60"}]})
    rounds.decide(obj)
    assert rounds.replicas == 6
    absent = {"external.metrics": errors.no_such_path()}
    quiet = Rounds(replicas=3, use=100, broken=absent)
    effects = quiet.decide(obj)
    assert quiet.replicas == 3
    assert conditions(effects)["ScalingActive"] == ("False", "FailedGetExternalMetric")
    busy = Rounds(replicas=3, use=900, broken=absent)
    busy.decide(obj)
    assert busy.replicas == 6


@pytest.mark.parametrize(
    ("part", "condition", "reason"),
    [
        (SCALE, "AbleToScale", "FailedGetScale"),
        ("metrics.k8s.io", "ScalingActive", "FailedGetResourceMetric"),
    ],
)
def test_what_cannot_be_read_is_said(part, condition, reason):
    rounds = Rounds(broken={part: errors.no_such_path()})
    effects = rounds.decide(autoscaler())
    assert conditions(effects)[condition] == ("False", reason)
    # The API refuses a status without this member.
    (patch,) = (one for one in effects if isinstance(one, Patch))
    assert patch.body["status"]["desiredReplicas"] == 0
    told = [reason, "FailedComputeMetricsReplicas"] if "Metric" in reason else [reason]
    assert [one.reason for one in effects if isinstance(one, Emit)] == told
    assert rounds.replicas == 2


def test_two_autoscalers_of_one_workload_leave_it_alone():
    rounds = Rounds(rivals=("default/other", "default/web"))
    effects = rounds.decide(autoscaler())
    assert conditions(effects)["ScalingActive"] == ("False", "AmbiguousSelector")
    assert rounds.replicas == 2


def test_a_size_that_cannot_be_set_is_told_in_the_status_before_it_is_tried_again():
    rounds, obj = Rounds(), autoscaler()
    rounds.decide(obj)
    rounds.replicas, rounds.failure = 2, Failure("update", "Scale", "web", "Forbidden", "no")
    effects = rounds.decide(obj)
    assert [type(one) for one in flattened(effects)][:2] == [Patch, Put]
    assert conditions(effects)["AbleToScale"] == ("False", "FailedUpdateScale")


def of_object(kind, api_version="v1", **target):
    about = {"apiVersion": api_version, "kind": kind, "name": "main"}
    target = {"type": "Value", "value": "10", **target}
    source = {"metric": {"name": "rps"}, "describedObject": about, "target": target}
    return {"type": "Object", "object": source}


def of_each(type_, **metric):
    target = {"type": "AverageValue", "averageValue": "10"}
    return {"type": type_, type_.lower(): {"metric": {"name": "rps", **metric}, "target": target}}


@pytest.mark.parametrize("versions", [("v1beta1",), ("v1beta2",), ("v1beta1", "v1beta2")])
@pytest.mark.parametrize(
    ("metric", "place"),
    [
        (of_each("Pods"), "pods/*"),
        (of_object("Service", averageValue="1"), "services/main"),
        (of_object("Namespace"), "metrics"),
        (of_object("Queue", "a.io/v1"), "queues.a.io/main"),
    ],
)
def test_a_custom_metric_is_read_where_its_adapter_has_it(versions, metric, place):
    path = f"{CUSTOM}/{versions[-1]}/namespaces/default/{place}/rps"
    told = [{"describedObject": {"name": "web-0"}, "value": "30"}]
    rounds = Rounds(replicas=1, versions=versions, more={path: told})
    rounds.decide(autoscaler(metrics=[metric]))
    assert rounds.replicas == 3


@pytest.mark.parametrize(
    "answer", [{"items": [{"value": "lots"}]}, {"items": [{}]}, {"items": [7]}, {"items": 7}, []]
)
@pytest.mark.parametrize("metric", [of_each("Pods"), of_each("External"), of_object("Service")])
def test_an_answer_that_makes_no_sense_is_a_metric_that_failed(metric, answer):
    effects = Rounds(broken={"/rps": answer}).decide(autoscaler(metrics=[metric]))
    assert conditions(effects)["ScalingActive"] == ("False", f"FailedGet{metric['type']}Metric")


@pytest.mark.parametrize(
    ("metric", "said"),
    [
        (
            of_each("External", selector={"matchLabels": {"a": "b"}}),
            "failed to get rps external metric value: failed to get rps external metric: unable to"
            " get external metric default/rps/&LabelSelector{MatchLabels:map[string]string{a: b,},"
            "MatchExpressions:[]LabelSelectorRequirement{},}: no metrics returned from external"
            " metrics API",
        ),
        (
            of_object("Service"),
            "failed to get object metric value: unable to get metric rps: Service on default main/"
            "unable to fetch metrics from custom metrics API: no custom metrics API"
            " (custom.metrics.k8s.io) registered",
        ),
    ],
)
def test_a_metric_that_fails_is_named_in_kubernetes_words(metric, said):
    effects = Rounds(versions=(), more={"/rps": []}).decide(autoscaler(metrics=[metric]))
    last = [one for one in effects if isinstance(one, Emit)][-1]
    assert last.message == f"invalid metrics (1 invalid out of 1), first error is: {said}"


def test_a_workload_returns_from_zero_only_if_its_autoscaler_has_scaled_it_there():
    queue = {"metric": {"name": "queue"}, "target": {"type": "AverageValue", "averageValue": "10"}}
    metrics = [{"type": "External", "external": queue}]
    obj = autoscaler(minReplicas=0, metrics=metrics)
    obj["metadata"]["generation"] = 3
    rounds = Rounds(more={"external.metrics": [{"value": "0"}]}, scales_to_zero=True)
    while rounds.replicas and rounds.now_s < START_S + 400:
        effects = rounds.decide(obj)
    assert (rounds.replicas, conditions(effects)["ScaledToZero"]) == (0, ("True", "ScaledToZero"))
    status = next(one.body["status"] for one in flattened(effects) if isinstance(one, Patch))
    assert status["observedGeneration"] == 3
    rounds.more = {"external.metrics": [{"value": "30"}]}
    assert conditions(rounds.decide(obj))["ScalingActive"] == ("False", "ScalingDisabled")
    effects = rounds.decide(obj | {"status": status})
    assert (rounds.replicas, conditions(effects)["ScaledToZero"][0]) == (3, "False")
