"""The HorizontalPodAutoscaler controller: reads a workload's scale and metrics, and resizes it.

Each HPA is reconciled every 15 seconds. The metric that proposes the most replicas wins; an
unreadable metric prevents scaling down. Reasons and messages are Kubernetes'
(pkg/controller/podautoscaler/horizontal.go).
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import orjson
from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import (
    Kind,
    Object,
    StatusError,
    is_true,
    new_condition,
    parse_quantity,
    set_condition,
)
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import parse_label_selector
from kube_actors.controllers.autoscaling.behavior import (
    Moment,
    ScaleHistory,
    limit,
    longest_s,
    stabilize,
)
from kube_actors.controllers.autoscaling.metrics import (
    NoProposal,
    Proposal,
    Scale,
    kind_of,
    propose,
    questions,
)
from kube_actors.controllers.autoscaling.replicas import NoReading, Tolerance
from kube_actors.controllers.loop import (
    Announce,
    Controller,
    Effect,
    Emit,
    Fetch,
    Put,
    Question,
    Reference,
    Remember,
    RequeueAfter,
    Round,
    View,
    Watch,
    Whole,
    identity,
    independent,
    own_key,
    reference_to,
    split_key,
)
from kube_actors.controllers.objects.owners import scale_path
from kube_actors.controllers.objects.statuses import write_status

PERIOD_S = 15.0
_AT_ZERO = "ScaledToZero"


@frozen
class Autoscaler(Whole):
    """A cached HPA, with its ``spec`` as JSON so that status-only changes can be ignored."""

    spec: bytes


@frozen
class Scaling:
    """The input for reconciling one HorizontalPodAutoscaler (HPA).

    ``rivals`` names all HPAs that target the same workload, including this one. If there is more
    than one, the workload is not scaled. ``scales_to_zero`` is the feature gate HPAScaleToZero.
    """

    autoscaler: Object
    rivals: tuple[str, ...] = ()
    scales_to_zero: bool = False


class Stopped(Exception):
    """Raised to abort the reconcile of an HPA that cannot be evaluated.

    The reconcile then sets the status condition of type ``condition`` to False, and emits a warning
    for each (reason, message) pair in ``events``.
    """

    def __init__(self, condition: str, reason: str, message: str, *, event: str = "") -> None:
        super().__init__(message)
        self.condition, self.reason, self.message = condition, reason, message
        self.events = [(reason, event or message)]


class _Evaluation:
    """One reconcile of one HPA; accumulates its new status."""

    def __init__(self, scaling: Scaling, round_: Round) -> None:
        autoscaler, self.rivals = scaling.autoscaler, scaling.rivals
        self.spec, self.round = autoscaler["spec"], round_
        self.owner: Reference = reference_to(autoscaler)
        self.status: dict[str, Any] = {"desiredReplicas": 0, **(autoscaler.get("status") or {})}
        if generation := autoscaler["metadata"].get("generation"):
            self.status["observedGeneration"] = generation
        self.scales_to_zero = scaling.scales_to_zero
        self.past: ScaleHistory = round_.memory or ScaleHistory()
        self.refusal = next((each.message for each in round_.failures("update", kind="Scale")), "")
        if self.refusal:
            # The last scale update failed, so remove it from the history.
            self.past = ScaleHistory(self.past.recommended, self.past.changed[:-1])

    def set_condition(self, type_: str, status: str, reason: str, message: str) -> None:
        """Set a condition in the HPA's status."""
        condition = new_condition(type_, status, reason, message, self.round.timestamp)
        self.status["conditions"] = set_condition(self.status.get("conditions"), condition)

    def target(self) -> Kind:
        """Resolve the kind of the scale target; raises Stopped if it is unknown."""
        try:
            return kind_of(self.spec["scaleTargetRef"], self.round)
        except NoReading as error:
            raise self._no_scale(str(error)) from None

    def _no_scale(self, text: str) -> Stopped:
        message = f"the HPA controller was unable to get the target's current scale: {text}"
        return Stopped("AbleToScale", "FailedGetScale", message, event=text)

    def scale(self, path: str) -> Object:
        """Read the workload's Scale; raises Stopped."""
        (found,) = self.round.need(Fetch(path))
        if isinstance(found, StatusError):
            raise self._no_scale(found.message)
        text = "the HPA controller was able to get the target's current scale"
        self.set_condition("AbleToScale", "True", "SucceededGetScale", text)
        assert isinstance(found, dict)
        return found

    def tolerance(self) -> Tolerance:
        """Return the HPA's scale-up and scale-down tolerances."""
        shares = {}
        for side, rules in (("down", "scaleDown"), ("up", "scaleUp")):
            text = ((self.spec.get("behavior") or {}).get(rules) or {}).get("tolerance")
            if text is not None:
                shares[side] = parse_quantity(text).milli() / 1000
        return Tolerance(**shares)

    def by_metrics(self, scale: Scale) -> tuple[int, str, list[Effect]]:
        """Compute the replica count that an HPA's metrics call for; the highest proposal wins.

        Returns the count, the name of the deciding metric, and the Events to record.

        Raises Stopped if no count can be computed.
        """
        if not scale.selector:
            text = "the HPA target's scale is missing a selector"
            raise Stopped("ScalingActive", "InvalidSelector", text, event="selector is required")
        try:
            parse_label_selector(scale.selector)
        except StatusError as error:
            text = "couldn't convert selector into a corresponding internal selector object"
            raise Stopped("ScalingActive", "InvalidSelector", f"{text}: {error.message}") from None
        if len(self.rivals) > 1:
            who = " ".join(self.rivals)
            text = f"pods by selector {scale.selector} are controlled by multiple HPAs: [{who}]"
            raise Stopped("ScalingActive", "AmbiguousSelector", text)
        metrics: Sequence[Mapping[str, Any]] = self.spec.get("metrics") or ()
        judged = self._judged(metrics, scale)
        proposals = [one for one in judged if isinstance(one, Proposal)]
        failures = [one for one in judged if isinstance(one, NoProposal)]
        events: list[Effect] = [
            Emit(self.owner, failure.reason, str(failure), "Warning") for failure in failures
        ]
        # Clients match each status entry to its metric by list index.
        self.status["currentMetrics"] = [
            one.status if isinstance(one, Proposal) else {"type": ""} for one in judged
        ]
        best = max(proposals, key=lambda one: one.replicas, default=None)
        if best is None or (failures and best.replicas < scale.wanted):
            first = failures[0] if failures else NoProposal("FailedGetMetrics", "there are none")
            message = f"the HPA was unable to compute the replica count: {first}"
            stopped = Stopped("ScalingActive", first.reason, message)
            counted = f"{len(failures)} invalid out of {len(metrics)}"
            text = f"invalid metrics ({counted}), first error is: {first.within}{first}"
            stopped.events = [(one.reason, str(one)) for one in failures]
            stopped.events.append(("FailedComputeMetricsReplicas", text))
            raise stopped
        text = f"the HPA was able to successfully calculate a replica count from {best.name}"
        self.set_condition("ScalingActive", "True", "ValidMetricFound", text)
        return best.replicas, best.name, events

    def _judged(
        self, metrics: Sequence[Mapping[str, Any]], scale: Scale
    ) -> list[Proposal | NoProposal]:
        judged: list[Proposal | NoProposal] = []
        tolerance = self.tolerance()
        wanted: list[Question] = []
        for metric in metrics:
            with suppress(NoReading):
                wanted += questions(metric, scale, self.round)
        self.round.need(*wanted)
        for metric in metrics:
            try:
                judged.append(propose(metric, scale, tolerance, self.round))
            except NoProposal as failure:
                judged.append(failure)
        return judged

    def paced(self, current: int, wanted: int, bounds: tuple[int, int]) -> int:
        """Return the desired replica count after stabilization windows and rate limits.

        ``wanted`` is the count that the metrics recommend; it is added to the HPA's history.
        ``bounds`` are the minimum and maximum replicas.
        """
        behavior, now_s = self.spec.get("behavior") or {}, self.round.now_s
        known = self.past.since(now_s - longest_s(behavior))
        recommended = known.recommended or (Moment(now_s, current),)
        known = ScaleHistory(recommended, known.changed)
        stable = stabilize(behavior, current, wanted, known, now_s)
        self.past = ScaleHistory((*recommended, Moment(now_s, wanted)), known.changed)
        self.set_condition("AbleToScale", "True", stable.reason, stable.message)
        found = limit(behavior, current, stable.replicas, bounds, known, now_s)
        limited = "False" if found.replicas == stable.replicas else "True"
        self.set_condition("ScalingLimited", limited, found.reason, found.message)
        return found.replicas


def reconcile(scaling: Scaling, round_: Round) -> tuple[Effect, ...]:
    """Evaluate an HPA's metrics and scale its target."""
    autoscaler = scaling.autoscaler
    if autoscaler["metadata"].get("deletionTimestamp"):
        return ()
    judged = _Evaluation(scaling, round_)
    try:
        effects = _judge(judged)
    except Stopped as stopped:
        judged.set_condition(stopped.condition, "False", stopped.reason, stopped.message)
        effects = [Emit(judged.owner, *event, "Warning") for event in stopped.events]
    failed = Announce(judged.owner, failed_reason="FailedUpdateStatus", failed_message="{error}")
    written = [evolve(each, announce=failed) for each in write_status(autoscaler, judged.status)]
    if judged.refusal:
        # Write the status independently, so that it reports a resize that keeps failing.
        effects, written = [*independent(written, effects)], []
    return (*effects, *written, Remember(judged.past), RequeueAfter(PERIOD_S))


def _judge(judged: _Evaluation) -> list[Effect]:
    spec, namespace = judged.spec, judged.owner.namespace
    path = scale_path(judged.target(), namespace, spec["scaleTargetRef"]["name"])
    found = judged.scale(path)
    current = int((found.get("spec") or {}).get("replicas", 0))
    there = found.get("status") or {}
    judged.status |= {"currentReplicas": current}
    scale = Scale(namespace, current, int(there.get("replicas", 0)), there.get("selector", ""))
    least, most = spec.get("minReplicas", 1), spec["maxReplicas"]
    events: list[Effect] = []
    # A workload that somebody else has scaled to zero stays there.
    may_wake = judged.scales_to_zero and is_true(judged.status.get("conditions"), _AT_ZERO)
    if current == 0 and not may_wake:
        text = "scaling is disabled since the replica count of the target is zero"
        judged.set_condition("ScalingActive", "False", "ScalingDisabled", text)
        judged.status["desiredReplicas"] = 0
        return []
    if current > most:
        wanted, why = most, "Current number of replicas above Spec.MaxReplicas"
    elif current < least:
        wanted, why = least, "Current number of replicas below Spec.MinReplicas"
    else:
        proposed, metric, events = judged.by_metrics(scale)
        wanted = judged.paced(current, proposed, (least, most))
        why = f"{metric} above target" if wanted > current else "All metrics below target"
    judged.status["desiredReplicas"] = wanted
    return events if wanted == current else [*events, *_resize(judged, path, found, wanted, why)]


def _resize(judged: _Evaluation, path: str, scale: Object, wanted: int, why: str) -> list[Effect]:
    current = judged.status["currentReplicas"]
    text = f"the HPA controller was able to update the target scale to {wanted}"
    if judged.refusal:
        text = f"the HPA controller was unable to update the target scale: {judged.refusal}"
        judged.set_condition("AbleToScale", "False", "FailedUpdateScale", text)
    else:
        judged.set_condition("AbleToScale", "True", "SucceededRescale", text)
        judged.status["lastScaleTime"] = judged.round.timestamp
        if judged.scales_to_zero and wanted:
            text = "the HPA controller did not scale the workload to zero"
            judged.set_condition(_AT_ZERO, "False", "NotScaledToZero", text)
        elif judged.scales_to_zero:
            text = "the HPA controller scaled the workload to zero"
            judged.set_condition(_AT_ZERO, "True", _AT_ZERO, text)
    moment = Moment(judged.round.now_s, wanted - current)
    judged.past = ScaleHistory(judged.past.recommended, (*judged.past.changed, moment))
    message = f"New size: {wanted}; reason: {why}"
    announcement = Announce(
        judged.owner, "SuccessfulRescale", message, "FailedRescale", message + "; error: {error}"
    )
    # Omit the resourceVersion: every status write of the workload would cause a conflict.
    # Kubernetes overrides such conflicts too.
    meta = {key: value for key, value in scale["metadata"].items() if key != "resourceVersion"}
    new = {**scale, "metadata": meta, "spec": {**(scale.get("spec") or {}), "replicas": wanted}}
    return [Put(path, new, announcement)]


def autoscaler_record(obj: Object) -> Autoscaler:
    """Build the cache record of an HPA: the full object and its spec."""
    return Autoscaler(*identity(obj), kept_json(obj), kept_json(obj.get("spec") or {}))


def _target(autoscaler: Autoscaler) -> tuple[str, ...]:
    """Index an HPA by the namespace, kind and name of its scale target."""
    target = orjson.loads(autoscaler.spec).get("scaleTargetRef")
    if not target:
        return ()
    return ("/".join((autoscaler.namespace, target["kind"], target["name"])),)


def gather(view: View, key: str, *, scales_to_zero: bool = False) -> Scaling | None:
    """Return the HPA and the names of all HPAs with the same target."""
    record: Autoscaler | None = view.get("horizontalpodautoscalers", *split_key(key))
    about = () if record is None else _target(record)
    if record is None or not about:
        return None
    rivals = view.indexed("horizontalpodautoscalers", "target", about[0])
    names = sorted(f"{one.namespace}/{one.name}" for one in rivals)
    return Scaling(record.object(), tuple(names), scales_to_zero)


def _keys(view: View, old: Autoscaler | None, new: Autoscaler | None) -> tuple[str, ...]:
    same = old is not None and new is not None and old.spec == new.spec
    return () if same else own_key(view, old, new)


AUTOSCALER: Controller[Scaling] = Controller(
    name="horizontal-pod-autoscaler",
    source="horizontal-pod-autoscaler",
    account="horizontal-pod-autoscaler",
    watches=(
        Watch(
            "horizontalpodautoscalers",
            autoscaler_record,
            _keys,
            {"target": _target},
            updated=True,
        ),
    ),
    gather=gather,
    reconcile=reconcile,
    idle_without="horizontalpodautoscalers",
)
AUTOSCALER_TO_ZERO = evolve(AUTOSCALER, gather=partial(gather, scales_to_zero=True))
"""The controller under the feature gate HPAScaleToZero."""
