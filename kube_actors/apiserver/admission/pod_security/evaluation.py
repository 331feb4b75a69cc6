"""Evaluate a Pod Security policy for a pod, a workload or a change of namespace labels.

Only pods are rejected. A workload whose pods would be rejected gets a warning, because that
rejection comes later and goes to a different client.
"""

from collections.abc import Iterable, Mapping

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Cause, Object, aggregate
from kube_actors.apiserver.admission.pod_security.policy import PREFIX, LevelVersion, policy_of
from kube_actors.apiserver.admission.pod_security.table import findings

PODS_MAX = 3000
"""The maximum number of existing pods that are checked against a new policy."""
_CONTAINERS = ("containers", "initContainers")


@frozen
class PodSecurityResult:
    """The result of checking an object against a namespace's Pod Security policy.

    ``refusal`` is the reason for a denial, or "" if it is allowed. ``notes`` holds audit
    annotations.
    """

    refusal: str = ""
    warnings: tuple[str, ...] = ()
    notes: Mapping[str, str] = field(factory=dict)


_NOTHING = PodSecurityResult()
_PRIVILEGED = PodSecurityResult(notes={f"{PREFIX}enforce-policy": str(LevelVersion())})


def evaluate_pod(labels: Mapping[str, str], pod: Object, old: Object | None) -> PodSecurityResult:
    """Check a pod against the Pod Security policy that its namespace's ``labels`` set.

    ``old`` is the previous pod in an update, and None in a creation.
    """
    policy = policy_of(labels)
    if policy.enforce.level == "privileged" and policy.only_enforces:
        return _PRIVILEGED
    if old is not None and _images(pod) == _images(old):
        # No other field that the controls check can change in an update.
        return _NOTHING
    return _evaluate(labels, pod["metadata"], pod["spec"], enforces=True)


def evaluate_template(labels: Mapping[str, str], template: Object) -> PodSecurityResult:
    """Check a workload's pod template against its namespace's Pod Security ``labels``.

    The result may have warnings and audit annotations, but is never a denial.
    """
    policy = policy_of(labels)
    if policy.only_enforces:
        return _NOTHING
    spec = template.get("spec") or {}
    return _evaluate(labels, template.get("metadata") or {}, spec, enforces=False)


def _evaluate(
    labels: Mapping[str, str], metadata: Object, spec: Object, *, enforces: bool
) -> PodSecurityResult:
    policy = policy_of(labels)
    found: dict[LevelVersion, str] = {}

    def broken(demand: LevelVersion) -> str:
        if demand not in found:
            violations = ", ".join(map(str, findings(demand, metadata, spec)))
            found[demand] = f'violate PodSecurity "{demand}": {violations}' if violations else ""
        return found[demand]

    notes = {}
    if policy.faults:
        why = aggregate(map(str, policy.faults))
        notes[f"{PREFIX}error"] = f"Failed to parse policy: {why}"
    refusal = ""
    if enforces:
        notes[f"{PREFIX}enforce-policy"] = str(policy.enforce)
        refusal = broken(policy.enforce).replace("violate", "violates", 1)
    if broken(policy.audit):
        notes[f"{PREFIX}audit-violations"] = f"would {broken(policy.audit)}"
    warned = "" if refusal else broken(policy.warn)
    return PodSecurityResult(refusal, (f"would {warned}",) if warned else (), notes)


def _images(pod: Object) -> list[list[str]]:
    spec = pod["spec"]
    found = [[each.get("image", "") for each in spec.get(kind) or ()] for kind in _CONTAINERS]
    # Ephemeral containers can only be added and are never renamed, so compare them by name.
    more = spec.get("ephemeralContainers") or ()
    return [*found, sorted(f"{each['name']} {each.get('image', '')}" for each in more)]


def evaluate_namespace(
    labels: Mapping[str, str], old: Mapping[str, str] | None
) -> tuple[tuple[Cause, ...], LevelVersion | None]:
    """Check the Pod Security labels of a new or updated namespace.

    Return their errors, and the level to check the existing pods against (None if no check is
    needed). Errors that the previous labels, ``old``, already had are tolerated.
    """
    new = policy_of(labels)
    if old is None:
        return new.faults, None
    before = policy_of(old)
    if new.faults and new.faults != before.faults:
        return new.faults, None
    demand, former = new.enforce, before.enforce
    relaxed = demand.minor == former.minor and not demand.is_stricter(former)
    if demand.level == "privileged" or relaxed:
        return (), None
    return (), demand


def violations(namespace: str, demand: LevelVersion, pods: Iterable[Object]) -> tuple[str, ...]:
    """Return warnings about the pods that violate the Pod Security level ``demand``.

    Pods with the same violations share a warning. The number of pods checked is limited, so one pod
    of each owner is checked before its siblings.
    """
    ordered: list[Object] = []
    others: list[Object] = []
    seen: set[str] = set()
    for pod in pods:
        owners = pod["metadata"].get("ownerReferences") or ()
        owner = next((each["uid"] for each in owners if each.get("controller")), None)
        (others if owner in seen else ordered).append(pod)
        if owner is not None:
            seen.add(owner)
    ordered += others
    found: dict[str, list[str]] = {}
    for pod in ordered[:PODS_MAX]:
        reasons = ", ".join(each.reason for each in findings(demand, pod["metadata"], pod["spec"]))
        if reasons:
            found.setdefault(reasons, []).append(pod["metadata"]["name"])
    pod_warnings = [f"{_first(names)}: {reasons}" for reasons, names in found.items()]
    warnings = []
    if len(ordered) > PODS_MAX:
        warnings.append(
            f"new PodSecurity enforce level only checked against the first {PODS_MAX} of "
            f"{len(ordered)} existing pods"
        )
    if pod_warnings:
        warnings.append(
            f'existing pods in namespace "{namespace}" violate the new PodSecurity enforce level '
            f'"{demand}"'
        )
    return (*warnings, *sorted(pod_warnings))


def _first(names: list[str]) -> str:
    first, others = min(names), len(names) - 1
    if not others:
        return first
    return f"{first} (and {others} other pod{'s' if others > 1 else ''})"
