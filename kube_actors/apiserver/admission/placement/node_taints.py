"""A new node is tainted as not ready until it was seen to be (TaintNodesByCondition).

Otherwise pods could be bound to it before the node lifecycle controller, which takes the taint away
again, has looked at it. A node that is ready from the first, as our kubelets' are, is spared the
detour.
"""

from kube_actors.api import NOT_READY, Object

_TAINT = {"key": NOT_READY, "effect": "NoSchedule"}


def admit(node: Object) -> None:
    """Add the taint unless it is there, or the node says that it is ready."""
    conditions = (node.get("status") or {}).get("conditions") or ()
    if any(each.get("type") == "Ready" and each.get("status") == "True" for each in conditions):
        return
    spec = node.setdefault("spec", {})
    taints = spec.get("taints") or []
    if not any({**each, **_TAINT} == each for each in taints):
        spec["taints"] = [*taints, _TAINT]
