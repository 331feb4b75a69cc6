"""Registry strategy for Services: IP families, and allocated values that survive an update."""

from kube_actors.api.copy_on_write import Tree, dropped, filled, only, replaced
from kube_actors.api.kinds import Object
from kube_actors.api.validation import is_exposed


def with_families(new: Object) -> Object:
    """Fill in a Service's ``clusterIPs``, ``ipFamilies`` and ``ipFamilyPolicy``.

    This is separate from defaulting, because an update that omits them keeps the old values.
    """
    spec = _with_cluster_ips(new.get("spec") or {})
    if spec.get("type") == "ExternalName":
        # The policy is unused here; an invalid value is left for validation to reject.
        known = spec.get("internalTrafficPolicy") in ("Cluster", "Local")
        return replaced(new, "spec", dropped(spec, "internalTrafficPolicy") if known else spec)
    return replaced(new, "spec", _ip_families(spec))


def _with_cluster_ips(spec: Tree) -> Tree:
    if spec.get("clusterIP") and not spec.get("clusterIPs"):
        return {**spec, "clusterIPs": [spec["clusterIP"]]}
    return spec


def _ip_families(spec: Tree) -> Tree:
    """Fill in ``ipFamilyPolicy``, and both families for a headless Service without a selector."""
    addresses, given = spec.get("clusterIPs") or [], spec.get("ipFamilies") or []
    own = addresses == ["None"] and not spec.get("selector")
    spec = filled(spec, {"ipFamilyPolicy": "RequireDualStack" if own else "SingleStack"})
    if not given:
        # The IP allocator fills in the families, since it knows which ones the cluster has.
        return spec
    if own and len(given) == 1 and spec["ipFamilyPolicy"] != "SingleStack":
        given = [*given, "IPv6" if given == ["IPv4"] else "IPv4"]
    return spec if given == spec.get("ipFamilies") else {**spec, "ipFamilies": given}


def kept_allocations(new: Object, old: Object) -> Object:
    """Copy a Service's allocated IPs and node ports from ``old`` if the update omits them.

    Those that the updated Service no longer needs are dropped.
    """
    spec, before = _with_cluster_ips(new.get("spec") or {}), old.get("spec") or {}
    spec = _without_fields_of_old_type(spec, before)
    new = replaced(new, "spec", spec)
    if spec.get("type") != "LoadBalancer":
        new = {**new, "status": {**(new.get("status") or {}), "loadBalancer": {}}}
    if spec.get("type") == "ExternalName" or before.get("type") == "ExternalName":
        return with_families(new)
    spec = filled(spec, only(before, "ipFamilyPolicy", "ipFamilies"))
    # An update that omits the cluster IP keeps the allocated addresses.
    if not spec.get("clusterIP") and before.get("clusterIP"):
        spec = {**spec, **only(before, "clusterIP", "clusterIPs")}
    elif spec.get("clusterIPs") == before.get("clusterIPs") and "clusterIP" in before:
        # A single-stack client sets only clusterIP, so update clusterIPs to match.
        spec = {**spec, "clusterIPs": [spec["clusterIP"], *(before.get("clusterIPs") or [])[1:]]}
    if spec.get("ipFamilyPolicy") == "SingleStack" != before.get("ipFamilyPolicy"):
        # To drop the second family, a client need only change the policy.
        for name in ("clusterIPs", "ipFamilies"):
            if spec.get(name) and spec[name] == before.get(name):
                spec = {**spec, name: spec[name][:1]}
    return with_families(replaced(new, "spec", _kept_node_ports(spec, before)))


def _without_fields_of_old_type(spec: Tree, before: Tree) -> Tree:
    """Drop fields that only the old type uses; changed ones stay for validation to reject."""
    outside = {"NodePort", "LoadBalancer"}
    lost: list[str] = []
    if before.get("type") != "ExternalName" and spec.get("type") == "ExternalName":
        lost += ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"]
    if before.get("type") in outside and spec.get("type") not in outside:
        spec = _without_node_ports(spec, before)
    if is_exposed(before) and not is_exposed(spec):
        lost += ["externalTrafficPolicy"]
    if before.get("type") == "LoadBalancer" and spec.get("type") != "LoadBalancer":
        lost += ["allocateLoadBalancerNodePorts", "loadBalancerClass"]
    if (spec.get("type"), spec.get("externalTrafficPolicy")) == ("LoadBalancer", "Local"):
        spec = filled(spec, only(before, "healthCheckNodePort"))
    else:
        lost += ["healthCheckNodePort"]
    unchanged = [name for name in lost if name in spec and spec[name] == before.get(name)]
    return dropped(spec, *unchanged)


def _without_node_ports(spec: Tree, before: Tree) -> Tree:
    ports, old_ports = spec.get("ports") or [], before.get("ports") or []
    if [p.get("nodePort") for p in ports] != [p.get("nodePort") for p in old_ports]:
        return spec
    return {**spec, "ports": [dropped(port, "nodePort") for port in ports]} if ports else spec


def _kept_node_ports(spec: Tree, before: Tree) -> Tree:
    outside = {"NodePort", "LoadBalancer"}
    if spec.get("type") not in outside or before.get("type") not in outside:
        return spec
    known = {(p.get("protocol"), p.get("port")): p.get("nodePort") for p in before.get("ports", [])}
    taken = {port.get("nodePort") for port in spec.get("ports", [])}
    ports = []
    for port in spec.get("ports", []):
        found = known.get((port.get("protocol"), port.get("port")))
        if not port.get("nodePort") and found and found not in taken:
            port = {**port, "nodePort": found}
        ports.append(port)
    return {**spec, "ports": ports} if ports else spec
