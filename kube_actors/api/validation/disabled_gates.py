"""The rules that hold only while a feature gate is off. All other validation assumes it is on.

As in Kubernetes, an update may keep what the stored object already has.
"""

from collections.abc import Callable, Collection
from typing import Final

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.validation.numbers import each_at, named, one_of, spec_of


def _service_name(new: Tree, old: Tree | None) -> Causes:
    if old is None:
        yield from named(new["metadata"].get("name") or None, "metadata.name", names.dns1035_label)


def _no_scaling_to_zero(new: Tree, old: Tree | None) -> Causes:
    least = spec_of(new).get("minReplicas", 1)
    if least < 1 and spec_of(old or {}).get("minReplicas") != 0:
        yield Cause.invalid("spec.minReplicas", least, "must be greater than or equal to 1")


def _resources(spec: Tree, *lists: str) -> list[Tree]:
    return [each.get("resources") or {} for key in lists for each in spec.get(key) or ()]


def _job_resources(new: Tree, old: Tree | None) -> Causes:
    template = new["spec"]["template"]
    before, lists = (old or new)["spec"]["template"], ("initContainers", "containers")
    if _resources(spec_of(template), *lists) != _resources(spec_of(before), *lists):
        yield Cause.invalid("spec.template", template, "field is immutable")


def _started_job_template(new: Tree, old: Tree | None) -> Causes:
    template = new["spec"]["template"]
    if old and old.get("status", {}).get("startTime") and template != old["spec"]["template"]:
        yield Cause.invalid("spec.template", template, "field is immutable")


def _init_container_resources(new: Tree, old: Tree | None) -> Causes:
    before = spec_of(old or new).get("initContainers") or ()
    for each, earlier in zip(new["spec"].get("initContainers") or (), before, strict=False):
        if each.get("restartPolicy") != "Always" and each["resources"] != earlier["resources"]:
            yield Cause.forbidden("spec", "resources for non-sidecar init containers are immutable")


def _pod_resources(new: Tree, old: Tree | None) -> Causes:
    if old and new["spec"].get("resources") != old["spec"].get("resources"):
        gate = "InPlacePodLevelResourcesVerticalScalingEnabled feature gate"
        detail = f"resize of pods with pod-level resources is forbidden when {gate} is disabled"
        yield Cause.forbidden("[]", detail)


def _restart_actions(new: Tree, old: Tree | None) -> Causes:
    for key in () if old else ("initContainers", "containers"):
        for container, path in each_at(new["spec"], key, "spec"):
            for rule, here in each_at(container, "restartPolicyRules", path):
                if rule.get("action") == "RestartAllContainers":
                    yield from one_of(rule, "action", here, ("Restart",))


_RulesByGate = dict[str, Callable[[Tree, Tree | None], Causes]]
_STRICTER: Final[dict[str, _RulesByGate]] = {
    "horizontalpodautoscalers.autoscaling": {"HPAScaleToZero": _no_scaling_to_zero},
    "services": {"RelaxedServiceNameValidation": _service_name},
}
"""By resource, the rules that replace the usual rule of a field."""
_FURTHER: Final[dict[str, _RulesByGate]] = {
    "jobs.batch": {
        "MutablePodResourcesForSuspendedJobs": _job_resources,
        "MutableSchedulingDirectivesForSuspendedJobs": _started_job_template,
    },
    "pods": {
        "InPlacePodLevelResourcesVerticalScaling": _pod_resources,
        "InPlacePodVerticalScalingInitContainers": _init_container_resources,
        "RestartAllContainersOnContainerExits": _restart_actions,
    },
}
"""By resource, the rules for an object that is otherwise valid."""


def with_gate_errors(
    causes: list[Cause], kind: Kind, new: Object, old: Object | None, gates: Collection[str]
) -> list[Cause]:
    """Return an object's errors if only ``gates`` are on; ``causes`` are those with all gates."""
    for gate, rule in _STRICTER.get(kind.group_resource, {}).items():
        if gate not in gates and (found := list(rule(new, old))):
            causes = [*found, *(each for each in causes if each.field != found[0].field)]
    for gate, rule in _FURTHER.get(kind.group_resource, {}).items():
        if gate not in gates and not causes:
            causes = list(rule(new, old))
    return causes
