"""DefaultTolerationSeconds admission plugin: pods tolerate a lost node for a limited time."""

from typing import Any

from kube_actors.api import NOT_READY, UNREACHABLE, Object
from kube_actors.apiserver.admission.attributes import Admission


def admit(admission: Admission, pod: Object) -> None:
    """Make a pod tolerate the not-ready and unreachable taints for the configured time.

    A toleration is added only if the pod does not tolerate that NoExecute taint already.
    """
    spec = pod.setdefault("spec", {})
    given: list[dict[str, Any]] = list(spec.get("tolerations") or ())
    missing = [key for key in (NOT_READY, UNREACHABLE) if not _tolerates(given, key)]
    if missing:
        spec["tolerations"] = given + [
            {
                "key": key,
                "operator": "Exists",
                "effect": "NoExecute",
                "tolerationSeconds": admission.config.toleration_s,
            }
            for key in missing
        ]


def _tolerates(given: list[dict[str, Any]], key: str) -> bool:
    return any(
        each.get("key", "") in ("", key) and each.get("effect", "") in ("", "NoExecute")
        for each in given
    )
