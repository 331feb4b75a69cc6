"""Finds the Services that serve no client even without a fault.

The load goes straight to the pods, so it does not notice a wrong Ingress or a NetworkPolicy. Those
are judged by their manifests.
"""

from collections.abc import Iterator
from typing import Final

from kube_actors.api import Object, containers_of
from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.exemptions import STANDBY
from kube_actors.chaos.judge.findings import DeadEnd, Lack, Observations, RunFinding, Untested
from kube_actors.chaos.plan import Visit, ingress_routes, is_for_metrics, main_port
from kube_actors.chaos.record import Record, Silence
from kube_actors.node.runtimes import ProbeKind
from kube_actors.proxy.policies import Policies, peer_of

REACHABLE: Final = "reachable"
_NETWORKING: Final = "networking.k8s.io/v1"
_PROBES_WITH_PORT: Final = {"httpGet", "tcpSocket", "grpc"}
_NO_PAGE: Final = {400, 404}


def judge_reachability(record: Record) -> Observations:
    """Return a finding for each Service or route that fails its clients without any fault."""
    unserved = unmeasured_services(record)
    found: Observations = [RunFinding(REACHABLE, name, 0, each) for name, each in unserved.items()]
    for name, silence in record.silences.items():
        if name in unserved:
            continue
        # The clients of a headless Service choose their pod.
        if record.application.spec_of(name).get("clusterIP") == "None":
            found.append(Exempted(STANDBY, name))
        else:
            found.append(RunFinding(REACHABLE, name, 0, silence))
    for end in find_dead_ends(record):
        if end.is_certain and end.subject not in unserved:
            found.append(RunFinding(REACHABLE, end.subject, 0, end))
    routed = {route.service for route in ingress_routes(record.objects)}
    for name, visit in _unproven_visits(record).items():
        # Visitors do not come for the path of a probe.
        pages = [p for p in visit.pages if p.path == "/" or not (p.is_probe and name in routed)]
        statuses = {status for page in pages for status in page.usual_statuses}
        if statuses and statuses <= _NO_PAGE and name not in unserved:
            found.append(Untested(Lack.PAGE, name))
        if visit.error_path and name not in unserved:
            found.append(Untested(Lack.WORKING_PAGE, f"the page {visit.error_path} of {name}"))
    loaded = (name for name in record.traffic if name in record.application.services)
    return [*found, *(Untested(Lack.PORT, n) for n in loaded if _has_undeclared_port(n, record))]


def _has_undeclared_port(service: str, record: Record) -> bool:
    """Check whether a Service's targetPorts match no port that its scripted pods name."""
    app = record.application
    if app.spec_of(service).get("clusterIP") == "None":
        return False  # Its clients get the pods' addresses, and no port is mapped.
    targets = {
        port.get("targetPort", port["port"]) for port in app.spec_of(service).get("ports", ())
    }
    if not (targets and all(isinstance(target, int) for target in targets)):
        return False
    for pod in (pod for name in app.services[service] for pod in app.workloads[name].pods):
        containers = list(containers_of(pod["spec"]))
        declared = {port["containerPort"] for c in containers for port in c.get("ports", ())}
        probes = (c.get(f"{kind.value}Probe", {}) for c in containers for kind in ProbeKind)
        probed = {p[way]["port"] for p in probes for way in p.keys() & _PROBES_WITH_PORT}
        known = {port for port in declared | probed if isinstance(port, int)}
        is_scripted = any(record.is_scripted(pod, each["image"]) for each in containers)
        if is_scripted and known and targets.isdisjoint(known):
            return True
    return False


def _unproven_visits(record: Record) -> dict[str, Visit]:
    """Return the visits of the Services whose pods no probe and no writes have shown to serve."""
    # A key with a colon names a probe or the writes.
    proven = {name for key, each in record.traffic.items() if ":" in key for name in each.workloads}
    services = record.application.services
    return {
        name: visit
        for name, visit in record.visits.items()
        if proven.isdisjoint(services.get(name, ()))
    }


def unmeasured_services(record: Record) -> dict[str, Silence]:
    """Return the Services that served nothing before any fault, which no fault can then hurt."""
    reasons = {each.subject: each.reason for each in find_dead_ends(record) if each.is_total}
    visits = _unproven_visits(record)
    reasons |= {name: visit.failure for name, visit in visits.items() if visit.failure}
    silent = {name: silence for name, silence in record.silences.items() if not silence.answering}
    return {name: Silence(reason, 0, 0, False) for name, reason in reasons.items()} | silent


def find_dead_ends(record: Record) -> list[DeadEnd]:
    """Return the Ingress routes that lead nowhere, and the Services that NetworkPolicies close."""
    if not record.application.specs:
        return []
    return [*_of_ingresses(record), *_of_policies(record)]


def _of_ingresses(record: Record) -> Iterator[DeadEnd]:
    specs, routes = record.application.specs, list(ingress_routes(record.objects))
    loaded = {name.partition(":")[0] for name in record.traffic}
    for route in routes:
        name, path = route.service, f"for {route.host}{route.path}"
        # The AWS load balancer controller takes such a backend from an annotation.
        if route.port == "use-annotation" or name in record.excluded:
            continue
        if name not in specs:
            reason = f"{path} go to {name}, which does not exist"
            remedy = "correct the backend's name, unless that Service is deployed separately"
            yield DeadEnd(route.ingress, reason, remedy)
        elif specs[name].get("ports") and route.port not in (ports := _ports(specs[name])):
            reason = f"{path} go from {route.ingress} to port {route.port}, which the Service lacks"
            is_total = all(other.port not in ports for other in routes if other.service == name)
            yield DeadEnd(name, reason, "correct the backend's port", is_total and name in loaded)
        elif target := _unknown_target_port(name, route.port, record):
            reason = f"{path} go from {route.ingress} to the targetPort {target}, which no pod has"
            yield DeadEnd(name, reason, "correct the targetPort, or name the container's port so")


def _unknown_target_port(service: str, port: str | int | None, record: Record) -> str:
    """Return the named targetPort of a Service's port if none of its pods has that name, or ""."""
    app = record.application
    pods = [pod for name in app.services.get(service, ()) for pod in app.workloads[name].pods]
    names = {name for pod in pods for name, _, _ in peer_of(pod).ports}
    for each in app.specs[service].get("ports", ()) if pods else ():
        target = each.get("targetPort")
        if port in (each.get("name"), each["port"]) and isinstance(target, str):
            return "" if target in names else target
    return ""


def _ports(spec: Object) -> set[object]:
    # ingress-nginx also accepts a targetPort.
    return {port.get(key, "") for port in spec["ports"] for key in ("name", "port", "targetPort")}


def _of_policies(record: Record) -> Iterator[DeadEnd]:
    app, objects = record.application, record.objects
    policies = [p for p in objects.get("networkpolicies", ()) if p["apiVersion"] == _NETWORKING]
    # The policies of a network plugin, such as Cilium's, may allow more.
    count = sum(len(objects[plural]) for plural in objects if plural.endswith("networkpolicies"))
    loaded = {name.partition(":")[0] for name in record.traffic}
    for name in sorted(loaded & app.services.keys()) if policies else ():
        spec = app.specs[name]
        pods = [pod for workload in app.services[name] for pod in app.workloads[workload].pods]
        port = main_port(name, spec, objects)
        if not (port and pods) or _is_open(port, pods, policies):
            continue
        ports = [each for each in spec["ports"] if not is_for_metrics(each)]
        is_closed = bool(ports) and not any(_is_open(each, pods, policies) for each in ports)
        # A headless Service may exist only to name the pods of a StatefulSet.
        is_total = is_closed and count == len(policies) and spec.get("clusterIP") != "None"
        reason = (
            f"to port {port['port']} are denied: the NetworkPolicies of its pods admit no client"
        )
        remedy = "add an ingress rule for that port to a NetworkPolicy"
        yield DeadEnd(name, reason, remedy, is_total, is_certain=is_total)


def _is_open(port: Object, pods: list[Object], policies: list[Object]) -> bool:
    """Check whether the policies let any client at all reach a Service's port on some pod."""

    def for_all_clients(policy: Object) -> Object:
        rules = [{"ports": rule.get("ports")} for rule in policy["spec"].get("ingress") or ()]
        return policy | {"spec": policy["spec"] | {"ingress": rules}}

    lenient = Policies(list(map(for_all_clients, policies)), (), {})
    target, protocol = port.get("targetPort") or port["port"], port["protocol"]
    for pod in pods:
        peer = peer_of(pod)
        number = {name: number for name, _, number in peer.ports}.get(target, target)
        if pod["spec"].get("hostNetwork") or not isinstance(number, int):
            return True
        if lenient.allows("Ingress", peer, peer, protocol, number):
            return True
    return False
