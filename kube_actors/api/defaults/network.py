"""Defaults for Services, Endpoints, EndpointSlices, IngressClasses and NetworkPolicies.

The rules are those of ``pkg/apis/core/v1``, ``discovery/v1`` and ``networking/v1`` (defaults).
"""

from kube_actors.api.copy_on_write import (
    Tree,
    dropped,
    edited,
    edited_at,
    edited_each,
    filled,
)

_AFFINITY_SECONDS = 10800


def _service_port(tree: Tree) -> Tree:
    tree = filled(tree, {"protocol": "TCP"})
    if not tree.get("targetPort") and tree.get("port"):
        tree = {**tree, "targetPort": tree["port"]}
    return tree


def _affinity(spec: Tree) -> Tree:
    if spec["sessionAffinity"] == "None":
        return dropped(spec, "sessionAffinityConfig")
    config = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
    if spec["sessionAffinity"] == "ClientIP" and config.get("timeoutSeconds") is None:
        timeout = {"clientIP": {"timeoutSeconds": _AFFINITY_SECONDS}}
        spec = {**spec, "sessionAffinityConfig": timeout}
    return spec


def _service_spec(spec: Tree) -> Tree:
    spec = filled(spec, {"type": "ClusterIP", "sessionAffinity": "None"})
    spec = edited_each(_affinity(spec), "ports", _service_port)
    outside = spec["type"] in {"NodePort", "LoadBalancer"}
    if outside or (spec["type"] == "ClusterIP" and spec.get("externalIPs")):
        spec = filled(spec, {"externalTrafficPolicy": "Cluster"})
    if spec["type"] != "ExternalName":
        spec = filled(spec, {"internalTrafficPolicy": "Cluster"})
    if spec["type"] == "LoadBalancer":
        spec = filled(spec, {"allocateLoadBalancerNodePorts": True})
    return spec


def service(tree: Tree) -> Tree:
    """Default a Service; cluster IPs and node ports are allocated later, when it is stored."""
    tree = edited(tree, "spec", _service_spec)
    return edited_at(tree, ("status", "loadBalancer"), _balanced)


def _balanced(status: Tree) -> Tree:
    return edited_each(
        status, "ingress", lambda each: filled(each, {"ipMode": "VIP"}) if "ip" in each else each
    )


def _endpoint_port(tree: Tree) -> Tree:
    return filled(tree, {"protocol": "TCP"})


def endpoints(tree: Tree) -> Tree:
    """Default the protocol of the ports of Endpoints to TCP."""
    return edited_each(tree, "subsets", lambda each: edited_each(each, "ports", _endpoint_port))


def _slice_port(tree: Tree) -> Tree:
    tree = filled(tree, {"protocol": "TCP"})
    return tree if "name" in tree else {**tree, "name": ""}


def endpoint_slice(tree: Tree) -> Tree:
    """Default an EndpointSlice's ports: TCP, and an empty name."""
    return edited_each(tree, "ports", _slice_port)


def _policy_rule(rule: Tree) -> Tree:
    return edited_each(rule, "ports", _endpoint_port)


def network_policy_spec(spec: Tree) -> Tree:
    """Apply a NetworkPolicy's defaults.

    ``policyTypes`` defaults to Ingress, plus Egress if the policy has egress rules.
    """
    if not spec.get("policyTypes"):
        types = ["Ingress", "Egress"] if spec.get("egress") else ["Ingress"]
        spec = {**spec, "policyTypes": types}
    spec = edited_each(spec, "ingress", _policy_rule)
    return edited_each(spec, "egress", _policy_rule)


def ingress_class(tree: Tree) -> Tree:
    """Default the scope of an IngressClass's parameters."""
    return edited_at(tree, ("spec", "parameters"), lambda each: filled(each, {"scope": "Cluster"}))
