"""Predicts which of a Helm chart's hooks would still exist after ``helm install``.

The prediction is needed because ``helm template`` prints the hooks of all operations, and runs
none. A test compares these rules with a real installation.
"""

from kube_actors.api import Object

_INSTALL_EVENTS = {"pre-install", "post-install"}


def is_install_hook(obj: Object) -> bool:
    """Check whether ``helm install`` creates an object as a hook."""
    return bool(_annotation(obj, "helm.sh/hook") & _INSTALL_EVENTS)


def is_hook_workload(obj: Object) -> bool:
    """Check whether a hook is a Job or a Pod, which Helm runs to its end."""
    return obj["kind"] in ("Job", "Pod")


def is_post_install_workload(obj: Object) -> bool:
    """Check whether a hook is a Job or a Pod that Helm runs after it has created the objects."""
    return is_hook_workload(obj) and "post-install" in _annotation(obj, "helm.sh/hook")


def is_upgrade_object(obj: Object) -> bool:
    """Check whether ``helm upgrade`` or ``helm rollback`` creates a rendered object."""
    events = _annotation(obj, "helm.sh/hook")
    return not events or any(event.endswith(("-upgrade", "-rollback")) for event in events)


def is_installed(obj: Object) -> bool:
    """Check whether a rendered object would exist after ``helm install``.

    Of the hooks, only install hooks count, and not those that are Jobs or Pods or that Helm deletes
    once they have succeeded.
    """
    if not _annotation(obj, "helm.sh/hook"):
        return True
    is_deleted = (
        "hook-succeeded" in _annotation(obj, "helm.sh/hook-delete-policy")
        and obj["kind"] != "CustomResourceDefinition"  # Helm never deletes a CRD.
    )
    return is_install_hook(obj) and not is_hook_workload(obj) and not is_deleted


def _annotation(obj: Object, name: str) -> set[str]:
    """Return the comma-separated items of a Helm annotation, ignoring case."""
    annotations = (obj.get("metadata") or {}).get("annotations") or {}
    return {item.strip().lower() for item in str(annotations.get(name) or "").split(",")} - {""}
