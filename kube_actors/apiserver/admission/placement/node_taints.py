"""TaintNodesByCondition admission plugin: taints a new node as not ready.

Otherwise pods could be bound to it before the node lifecycle controller, which removes the taint,
has checked it. A node that registers as ready, as our kubelets' nodes do, is not tainted.
"""

from kube_actors.api import NOT_READY, Object, has_condition
from kube_actors.apiserver.admission.attributes import Admission

_TAINT = {"key": NOT_READY, "effect": "NoSchedule"}


def admit(_admission: Admission, node: Object) -> None:
    """Add the not-ready taint to a new Node, unless it has the taint or reports Ready."""
    if has_condition(node, "Ready"):
        return
    spec = node.setdefault("spec", {})
    taints = spec.get("taints") or []
    if not any({**each, **_TAINT} == each for each in taints):
        spec["taints"] = [*taints, _TAINT]
