"""Removes the webhooks that are served by a pod other than the operator's. Pure.

Such a pod is simulated and never answers, so its webhooks would fail the test's requests.
"""

from collections.abc import Sequence

from kube_actors.api import Object


def selects(service: Object, pod: Object) -> bool:
    """Check whether a Service leads to a pod."""
    selector = (service.get("spec") or {}).get("selector") or {}
    labels = pod["metadata"].get("labels") or {}
    same_namespace = service["metadata"]["namespace"] == pod["metadata"]["namespace"]
    return bool(selector) and same_namespace and selector.items() <= labels.items()


def drop_foreign_webhooks(objects: Sequence[Object], pod: Object, others: Sequence[Object]) -> str:
    """Remove from ``objects`` the webhooks that are served by pods other than the operator's.

    Their Service selects one of the pods ``others``, and not the operator's ``pod``.

    Returns a note that names the removed webhooks, or "".
    """
    foreign = {
        (obj["metadata"]["namespace"], obj["metadata"].get("name"))
        for obj in objects
        if (obj["apiVersion"], obj["kind"]) == ("v1", "Service")
        and not selects(obj, pod)
        and any(selects(obj, other) for other in others)
    }

    def is_foreign(webhook: Object) -> bool:
        service = (webhook.get("clientConfig") or {}).get("service") or {}
        return (service.get("namespace"), service.get("name")) in foreign

    dropped = []
    for obj in objects:
        if obj["kind"].endswith("WebhookConfiguration"):
            webhooks = obj.get("webhooks") or []
            dropped += [webhook.get("name", "") for webhook in webhooks if is_foreign(webhook)]
            obj["webhooks"] = [webhook for webhook in webhooks if not is_foreign(webhook)]
        elif obj["kind"] == "CustomResourceDefinition":
            conversion = (obj.get("spec") or {}).get("conversion") or {}
            if is_foreign(conversion.get("webhook") or {}):
                dropped.append(f"the conversion of {obj['metadata'].get('name')}")
                del obj["spec"]["conversion"]
    return (
        "these webhooks are not installed, because a pod other than the operator's serves them: "
        f"{', '.join(dropped)}"
        if dropped
        else ""
    )
