"""Connects the cluster's signals to the fields of the manifests that caused them. Pure.

A signal that no rule knows is still quoted, without a field.
"""

import math
import re
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from kube_actors.api import Object
from kube_actors.chaos.plan import Application, Workload, name_of
from kube_actors.chaos.report.causes.signals import SCHEDULING, owner_by_name
from kube_actors.chaos.report.result import Signal

_PATIENCE_S: Final = 45.0
"""A shorter wait is part of an ordinary replacement, such as that for the old pod's port."""
_MESSAGE_MAX: Final = 200
_REJECTED_PROBE: Final = re.compile(r"(\w+) probe failed: .*statuscode: (40[0-5])")
"""More time does not help a probe with a wrong path, method or credentials."""


class _Case(NamedTuple):
    signal: Signal
    workload: Workload
    app: Application
    name: str
    """The first group of the rule's pattern, if it has one."""
    others: Sequence[Signal]

    @property
    def spec(self) -> Object:
        spec: Object = (self.workload.pods or [self.workload.template])[0]["spec"]
        return spec


class _Rule(NamedTuple):
    """``pattern`` is searched in ``reason: message``. ``field`` returns "" if it does not apply."""

    pattern: str
    field: Callable[[_Case], str]
    advice: str | Callable[[_Case], str] = ""
    patience_s: float = _PATIENCE_S
    is_intended: bool = False
    needs_room: bool = False


class Obstacle(NamedTuple):
    """A signal with its explanation.

    Attributes:
        text: The quotation, and the fields concerned.
        settings: Those fields alone.
        key: The same for the obstacles of all pods and runs that have this cause, such as the
            name of a webhook.
        is_serious: False if it was over as soon as it usually is.
        is_intended: True for a rule that ties pods to nodes, so that they must wait for one.
        needs_room: True if the end of another pod may clear it.
    """

    signal: Signal
    text: str
    settings: str
    key: str
    advice: str
    is_serious: bool
    is_intended: bool
    needs_room: bool


def flow(value: object) -> str:
    """Write a value of a manifest on one line, as YAML."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {flow(item)}" for key, item in value.items()) + "}"
    return f"[{', '.join(map(flow, value))}]" if isinstance(value, list) else str(value)


def fields(obj: Object, *keys: str) -> str:
    """Quote those of the fields that an object has."""
    return ", ".join(f"{key}: {flow(obj[key])}" for key in keys if key in obj)


def _webhook(case: _Case) -> str:
    if (found := case.app.webhooks.get(case.name)) is None:
        return ""
    text = f"{found.owner} has failurePolicy: {found.failure_policy}"
    if case.workload.name in case.app.services.get(found.service, ()):
        return f"{text} and applies to its own pods, a deadlock"
    return f"{text} and calls {found.service}" if found.service else text


def _webhook_advice(case: _Case) -> str:
    found = case.app.webhooks.get(case.name)
    if not (behind := found and case.app.services.get(found.service)):
        return ""
    if case.workload.name in behind:
        return "exempt the webhook's own pods with a namespaceSelector or objectSelector"
    is_single = sum(case.app.workloads[name].replicas for name in behind) == 1
    return "run a second pod of the webhook, or " * is_single + "set failurePolicy: Ignore"


def _preemption(case: _Case) -> str:
    def priority(spec: Object) -> str:
        return fields(spec, "priorityClassName") or "no priorityClassName"

    own = f"{priority(case.spec)}, priority {case.spec.get('priority', 0)}"
    if other := case.app.workloads.get(owner_by_name(case.signal.by, case.app.workloads)):
        return f"it has {own}; {other.name} has {priority(other.template['spec'])}"
    return f"it has {own}"


def _requests(case: _Case) -> str:
    asked = (found.get("resources", {}).get("requests", {}) for found in case.spec["containers"])
    amounts = " + ".join(str(found[case.name]) for found in asked if case.name in found)
    return amounts and f"resources.requests.{case.name}: {amounts}"


def _host_ports(case: _Case) -> str:
    ports = [port for found in case.spec["containers"] for port in found.get("ports", ())]
    used = filter(None, (fields(port, "hostPort") for port in ports))
    return ", ".join([*used, *["hostNetwork: true"] * bool(case.spec.get("hostNetwork"))])


def _affinity(kind: str) -> Callable[[_Case], str]:
    def field(case: _Case) -> str:
        rules = case.spec.get("affinity", {}).get(kind, {})
        terms = rules.get("requiredDuringSchedulingIgnoredDuringExecution", ())
        keys = ", ".join(term["topologyKey"] for term in terms)
        return keys and f"required {kind} on {keys}"

    return field


def _node_choice(case: _Case) -> str:
    rules = case.spec.get("affinity", {}).get("nodeAffinity", {})
    is_required = "requiredDuringSchedulingIgnoredDuringExecution" in rules
    return fields(case.spec, "nodeSelector") or "required nodeAffinity" * is_required


def _hard_spreads(case: _Case) -> list[Object]:
    constraints = case.spec.get("topologySpreadConstraints", ())
    return [found for found in constraints if found["whenUnsatisfiable"] == "DoNotSchedule"]


def _spread(case: _Case) -> str:
    keys = ("topologyKey", "whenUnsatisfiable", "minDomains", "nodeTaintsPolicy")
    quoted = ", ".join(f"{{{fields(found, *keys)}}}" for found in _hard_spreads(case))
    return f"topologySpreadConstraints: {quoted}"


def _spread_advice(case: _Case) -> str:
    if "missing required label" in case.signal.message:
        return "use a topologyKey that the nodes have"
    is_honored = all(found.get("nodeTaintsPolicy") == "Honor" for found in _hard_spreads(case))
    return "whenUnsatisfiable: ScheduleAnyway" if is_honored else "nodeTaintsPolicy: Honor"


def _claims(verb: str) -> Callable[[_Case], str]:
    def field(case: _Case) -> str:
        claims = (found.get("persistentVolumeClaim") for found in case.spec.get("volumes", ()))
        templates = case.workload.object["spec"].get("volumeClaimTemplates", ())
        names = [found["metadata"]["name"] for found in templates]
        names = names or [claim["claimName"] for claim in claims if claim]
        return f"the claim {', '.join(names)} {verb}" if names else ""

    return field


def _probe(case: _Case) -> str:
    key = f"{case.name.lower()}Probe"
    probe: Object = next((found[key] for found in case.spec["containers"] if key in found), {})
    return f"{key}: {{{fields(probe, 'initialDelaySeconds', 'periodSeconds', 'failureThreshold')}}}"


def _probe_advice(case: _Case) -> str:
    for signal in (case.signal, *case.others):
        found = _REJECTED_PROBE.match(signal.message)
        if found and signal.object == case.signal.object and found[1].lower() == case.name.lower():
            return f"correct its {case.name.lower()} probe, whose request gets status {found[2]}"
    has_startup = any("startupProbe" in found for found in case.spec["containers"])
    return f"give its {case.name.lower()} probe more time" if has_startup else "add a startupProbe"


_RULES: Final = (
    _Rule('failed calling webhook "([^"]+)"', _webhook, _webhook_advice, 0),
    _Rule('admission webhook "([^"]+)" denied', _webhook, patience_s=0),
    _Rule(
        r"exceeded quota: ([\w.-]+)",
        lambda case: f"spec.hard of the ResourceQuota {case.name}",
        "leave room in the quota for one more pod",
        needs_room=True,
    ),
    _Rule(
        r"failed quota: ([\w.-]+)",
        lambda case: f"the ResourceQuota {case.name} requires these resources",
        "set them on each container, or add a LimitRange with defaults",
    ),
    _Rule("violates PodSecurity", lambda _: "the namespace's pod-security.kubernetes.io/enforce"),
    _Rule("usage per (?:Container|Pod)", lambda _: "the namespace's LimitRange"),
    _Rule("service ?account", lambda case: fields(case.spec, "serviceAccountName")),
    _Rule("no PriorityClass", lambda case: fields(case.spec, "priorityClassName")),
    _Rule("^Preempt", _preemption, "raise its priority, or add capacity", 0),
    _Rule("^Evicted", lambda _: "resources.requests and limits", patience_s=0),
    _Rule(r"Insufficient ([\w./-]*\w)", _requests, "add capacity, or request less"),
    _Rule("free ports", _host_ports, is_intended=True),
    _Rule("anti-affinity rules", _affinity("podAntiAffinity"), is_intended=True),
    _Rule("match pod affinity", _affinity("podAffinity"), "make the podAffinity preferred"),
    _Rule("node affinity/selector", _node_choice, "let it run on more nodes", is_intended=True),
    _Rule("topology spread", _spread, _spread_advice),
    _Rule(
        "volume node affinity|volume zone", _claims("is tied to a node or zone"), is_intended=True
    ),
    _Rule("unbound immediate|persistent volumes to bind", _claims("has no volume")),
    _Rule("Multi-Attach", _claims("is ReadWriteOnce")),
    _Rule("ReadWriteOncePod", _claims("is ReadWriteOncePod")),
    _Rule("failed (liveness|startup) probe", _probe, _probe_advice, 0),
    _Rule("^Unhealthy: (Liveness|Startup) probe", _probe, _probe_advice, math.inf),
    _Rule("^Unhealthy: (Readiness) probe", _probe, patience_s=math.inf),
    _Rule("^Unhealthy: (?!Liveness|Startup|Readiness)", lambda _: "", patience_s=math.inf),
)


def explain(signal: Signal, app: Application, others: Sequence[Signal] = ()) -> Obstacle:
    """Quote a signal, with the fields that its message, and those of ``others``, point to."""
    said, settings, advice = f"{signal.reason}: {signal.message}", [], []
    matched: dict[_Rule, str] = {}
    for rule in _RULES:
        if found := re.search(rule.pattern, said):
            workload, name = app.workloads[signal.workload], "".join(found.groups())
            case = _Case(signal, workload, app, name, others)
            matched[rule] = case.name.lower() or rule.pattern
            if setting := rule.field(case):
                settings.append(setting)
                advice.append(rule.advice if isinstance(rule.advice, str) else rule.advice(case))
    message = re.sub(r"(?<=by pod )\S+", lambda uid: signal.by[4:] or uid[0], signal.message)
    if len(message) > _MESSAGE_MAX:
        message = f"{message[:_MESSAGE_MAX]}…"
    text = f"{signal.reason} of {signal.object.partition('/')[0]}/{signal.object.split('/')[-1]}"
    if signal.reason == SCHEDULING:
        text = "a pod is unschedulable"
    text += f" ({message})" * bool(message and signal.reason != "CrashLoopBackOff")
    text += f": {', '.join(settings)}" * bool(settings)
    patience_s = min((rule.patience_s for rule in matched), default=_PATIENCE_S)
    # If no rule refused a node, the faults have left none.
    is_intended = any(r.is_intended for r in matched) or (
        signal.reason == SCHEDULING and not matched
    )
    return Obstacle(
        signal,
        text,
        ", ".join(settings),
        "|".join(matched.values()) or signal.reason,
        next(filter(None, advice), ""),
        signal.end_s - signal.begin_s >= patience_s,
        is_intended,
        signal.reason in (SCHEDULING, "FailedAttachVolume") or any(r.needs_room for r in matched),
    )


def obstacles_of(
    signals: Sequence[Signal],
    app: Application,
    workloads: Iterable[str],
    begin_s: float = 0.0,
    end_s: float = math.inf,
) -> list[Obstacle]:
    """Return the serious obstacles of some workloads in a period, each cause once, in order."""
    found: dict[str, Obstacle] = {}
    names = app.workloads.keys() & workloads
    for signal in signals:
        overlaps = signal.begin_s <= end_s and signal.end_s >= begin_s
        is_relevant = signal.workload in names and overlaps
        if is_relevant and (obstacle := explain(signal, app, signals)).is_serious:
            found.setdefault(obstacle.key, obstacle)
    return list(found.values())


def budget_terms(budget: Object) -> str:
    """Name a PodDisruptionBudget, with its limit."""
    limit = fields(budget["spec"], "minAvailable", "maxUnavailable")
    return ", ".join(filter(None, (name_of(budget).split("/")[-1], limit)))
