"""Describes what blocked a pod, quotes the manifest fields involved, and suggests a fix. Pure."""

import re
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from kube_actors.api import Object
from kube_actors.chaos.judge.causes.obstacles import Blocker, Obstacle, final_obstacles
from kube_actors.chaos.judge.causes.signals import SCHEDULING, owner_by_name
from kube_actors.chaos.plan import Application, Workload, name_of, state_of
from kube_actors.chaos.record import Record

_MESSAGE_MAX: Final = 200


class _Case(NamedTuple):
    obstacle: Obstacle
    workload: Workload
    app: Application
    name: str
    """The blocker's name in the Event, such as that of a webhook or a quota, or ""."""

    @property
    def spec(self) -> Object:
        spec: Object = (self.workload.pods or [self.workload.template])[0]["spec"]
        return spec


class _Wording(NamedTuple):
    """The wording for one mechanism that can block a pod, such as a quota or a webhook.

    ``field`` returns "" if the manifests lack the field.
    """

    field: Callable[[_Case], str]
    advice: str | Callable[[_Case], str] = ""


class Quotation(NamedTuple):
    """The report's text on what blocked a pod, with ``advice`` on how to fix that.

    ``text`` quotes the Event and the manifest fields involved, and ``settings`` only the fields.
    """

    text: str
    settings: str
    advice: str


def flow(value: object) -> str:
    """Write a value of a manifest on one line, as YAML."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {flow(item)}" for key, item in value.items()) + "}"
    return f"[{', '.join(map(flow, value))}]" if isinstance(value, list) else str(value)


def fields(obj: Object, *keys: str) -> str:
    """Format the named fields of an object, skipping those that it lacks."""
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
    advice = "set failurePolicy: Ignore"
    return f"run a second pod of the webhook, or {advice}" if is_single else advice


def _preemption(case: _Case) -> str:
    def priority(spec: Object) -> str:
        return fields(spec, "priorityClassName") or "no priorityClassName"

    own = f"{priority(case.spec)}, priority {case.spec.get('priority', 0)}"
    if other := case.app.workloads.get(owner_by_name(case.obstacle.signal.by, case.app.workloads)):
        return f"it has {own}; {other.name} has {priority(other.template['spec'])}"
    return f"it has {own}"


def _requests(case: _Case) -> str:
    requests = (found.get("resources", {}).get("requests", {}) for found in case.spec["containers"])
    amounts = " + ".join(str(found[case.name]) for found in requests if case.name in found)
    return amounts and f"resources.requests.{case.name}: {amounts}"


def _host_ports(case: _Case) -> str:
    ports = [port for found in case.spec["containers"] for port in found.get("ports", ())]
    used = filter(None, (fields(port, "hostPort") for port in ports))
    return ", ".join([*used, "hostNetwork: true"] if case.spec.get("hostNetwork") else used)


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
    return fields(case.spec, "nodeSelector") or ("required nodeAffinity" if is_required else "")


def _hard_spreads(case: _Case) -> list[Object]:
    constraints = case.spec.get("topologySpreadConstraints", ())
    return [found for found in constraints if found["whenUnsatisfiable"] == "DoNotSchedule"]


def _spread(case: _Case) -> str:
    keys = ("topologyKey", "whenUnsatisfiable", "minDomains", "nodeTaintsPolicy")
    quoted = ", ".join(f"{{{fields(found, *keys)}}}" for found in _hard_spreads(case))
    return f"topologySpreadConstraints: {quoted}"


def _spread_advice(case: _Case) -> str:
    if "missing required label" in case.obstacle.signal.message:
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
    key = f"{case.name}Probe"
    probe: Object = next((found[key] for found in case.spec["containers"] if key in found), {})
    return f"{key}: {{{fields(probe, 'initialDelaySeconds', 'periodSeconds', 'failureThreshold')}}}"


def _probe_advice(case: _Case) -> str:
    if status := case.obstacle.probe_status:
        return f"correct its {case.name} probe, whose request gets status {status}"
    if case.obstacle.had_started or case.name == "readiness":
        return ""  # More time helps only a container that is starting.
    has_startup = any("startupProbe" in found for found in case.spec["containers"])
    return f"give its {case.name} probe more time" if has_startup else "add a startupProbe"


_WORDINGS: Final[Mapping[Blocker, _Wording]] = {
    Blocker.WEBHOOK_FAILS: _Wording(_webhook, _webhook_advice),
    Blocker.WEBHOOK_DENIES: _Wording(_webhook),
    Blocker.QUOTA_FULL: _Wording(
        lambda case: f"spec.hard of the ResourceQuota {case.name}",
        "leave room in the quota for one more pod",
    ),
    Blocker.QUOTA_NEEDS_RESOURCES: _Wording(
        lambda case: f"the ResourceQuota {case.name} requires these resources",
        "set the resources on each container, or add a LimitRange with defaults",
    ),
    Blocker.POD_SECURITY: _Wording(lambda _: "the namespace's pod-security.kubernetes.io/enforce"),
    Blocker.LIMIT_RANGE: _Wording(lambda _: "the namespace's LimitRange"),
    Blocker.SERVICE_ACCOUNT: _Wording(lambda case: fields(case.spec, "serviceAccountName")),
    Blocker.PRIORITY_CLASS: _Wording(lambda case: fields(case.spec, "priorityClassName")),
    Blocker.PREEMPTION: _Wording(_preemption, "raise the pod's priority, or add capacity"),
    Blocker.EVICTION: _Wording(lambda _: "resources.requests and limits"),
    Blocker.RESOURCES: _Wording(_requests, "add capacity, or request fewer resources"),
    Blocker.HOST_PORT: _Wording(_host_ports),
    Blocker.ANTI_AFFINITY: _Wording(_affinity("podAntiAffinity")),
    Blocker.AFFINITY: _Wording(_affinity("podAffinity"), "make the podAffinity preferred"),
    Blocker.NODE_CHOICE: _Wording(_node_choice, "let the pods run on more nodes"),
    Blocker.SPREAD: _Wording(_spread, _spread_advice),
    Blocker.VOLUME_LOCATION: _Wording(_claims("is tied to a node or zone")),
    Blocker.NO_VOLUME: _Wording(_claims("has no volume")),
    Blocker.ATTACHED_ELSEWHERE: _Wording(_claims("is ReadWriteOnce")),
    Blocker.SINGLE_POD_VOLUME: _Wording(_claims("is ReadWriteOncePod")),
    Blocker.PROBE_RESTART: _Wording(_probe, _probe_advice),
    Blocker.PROBE_FAILS: _Wording(_probe, _probe_advice),
}


def quote(obstacle: Obstacle, app: Application) -> Quotation:
    """Quote the Event or condition that blocked a pod, with the manifest fields that cause it."""
    signal, settings, advice = obstacle.signal, [], []
    for blocker, name in obstacle.blockers if signal.workload in app.workloads else ():
        wording, case = (
            _WORDINGS[blocker],
            _Case(obstacle, app.workloads[signal.workload], app, name),
        )
        if setting := wording.field(case):
            settings.append(setting)
            advice.append(
                wording.advice if isinstance(wording.advice, str) else wording.advice(case)
            )
    message = re.sub(r"(?<=by pod )\S+", lambda uid: signal.by[4:] or uid[0], signal.message)
    if len(message) > _MESSAGE_MAX:
        message = f"{message[:_MESSAGE_MAX]}…"
    text = f"{signal.reason} of {signal.object.partition('/')[0]}/{signal.object.split('/')[-1]}"
    if signal.reason == SCHEDULING:
        text = "a pod is unschedulable"
    if message and signal.reason != "CrashLoopBackOff":
        text += f" ({message})"
    if settings:
        text += f": {', '.join(settings)}"
    return Quotation(text, ", ".join(settings), next(filter(None, advice), ""))


def why_not_ready(name: str, record: Record) -> str:
    """Describe what blocks a workload or a Service's pods at the end of a run, or return ""."""
    app, obstacles, signals = final_obstacles(name, record)
    # The violation already has the state of a pod.
    shown = {SCHEDULING, *(state_of(pod).state for pod in record.objects.get("pods", ()))}
    texts, advice = [], []
    for obstacle in obstacles:
        quotation, signal = quote(obstacle, app), obstacle.signal
        is_shown = signal.workload == name and signal.reason in shown
        texts.append(quotation.settings if is_shown else quotation.text)
        if quotation.advice:
            advice.append(f"untried remedy: {quotation.advice}")
    if signals and not obstacles:
        texts.append(f"the cluster also reported {quote(Obstacle(signals[-1], ()), app).text}")
    return "; ".join(filter(None, [*texts, *advice[:1]]))


def budget_terms(budget: Object) -> str:
    """Name a PodDisruptionBudget, with its limit."""
    limit = fields(budget["spec"], "minAvailable", "maxUnavailable")
    return ", ".join(filter(None, (name_of(budget).split("/")[-1], limit)))
