"""NamespaceLifecycle admission plugin: no creations in a missing or terminating namespace."""

from kube_actors.api import Object, errors
from kube_actors.apiserver.admission.attributes import Admission

_NAMESPACES = errors.Resource("", "namespaces", "Namespace")
IMMORTAL = ("default", "kube-system", "kube-public")


def admit(admission: Admission, obj: Object) -> None:
    """Raise ``StatusError`` 404 if the namespace is missing, or 403 if it is terminating."""
    if not admission.kind.namespaced:
        return
    namespace = admission.namespace
    entry = admission.cache.resource("", "namespaces").get("", namespace)
    if entry is None:
        raise errors.not_found(_NAMESPACES, namespace)
    if entry.fields["status.phase"] != "Terminating":
        return
    detail = f"unable to create new content in namespace {namespace} because it is being terminated"
    error = admission.forbidden(obj, detail)
    cause = {
        "reason": "NamespaceTerminating",
        "message": f"namespace {namespace} is being terminated",
        "field": "metadata.namespace",
    }
    details = {**(error.details or {}), "causes": [cause]}
    raise errors.StatusError(error.code, error.reason, error.message, details)


def refuse_immortal(name: str) -> None:
    """Raise ``StatusError`` 403 for the namespaces that may never be deleted."""
    if name in IMMORTAL:
        raise errors.forbidden(_NAMESPACES, name, "this namespace may not be deleted")
