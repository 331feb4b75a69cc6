"""Update preconditions (resourceVersion and uid), and create-on-update. Pure."""

from kube_actors.api import Cause, Kind, Object, errors, quote

# Kinds whose updates must include a resourceVersion (no AllowUnconditionalUpdate).
_CONDITIONAL = frozenset(
    (
        ("coordination.k8s.io", "leases"),
        ("networking.k8s.io", "ipaddresses"),
        ("admissionregistration.k8s.io", "*"),
        ("node.k8s.io", "runtimeclasses"),
        ("storage.k8s.io", "csidrivers"),
        ("storage.k8s.io", "csinodes"),
        ("storage.k8s.io", "csistoragecapacities"),
        ("storage.k8s.io", "volumeattachments"),
        ("apiregistration.k8s.io", "apiservices"),
        ("apiextensions.k8s.io", "customresourcedefinitions"),
        ("policy", "poddisruptionbudgets"),
        ("certificates.k8s.io", "clustertrustbundles"),
        ("certificates.k8s.io", "podcertificaterequests"),
        ("resource.k8s.io", "devicetaintrules"),
        ("storagemigration.k8s.io", "storageversionmigrations"),
    )
)
_MAY_CREATE = frozenset(
    (
        ("coordination.k8s.io", "leases"),
        ("node.k8s.io", "runtimeclasses"),
        ("", "events"),
        ("events.k8s.io", "events"),
        ("", "endpoints"),
        ("", "limitranges"),
        ("", "services"),
        ("rbac.authorization.k8s.io", "roles"),
        ("rbac.authorization.k8s.io", "rolebindings"),
        ("rbac.authorization.k8s.io", "clusterroles"),
        ("rbac.authorization.k8s.io", "clusterrolebindings"),
    )
)


def may_create_on_update(kind: Kind) -> bool:
    """Check whether a PUT creates a missing object (upstream's ``AllowCreateOnUpdate``)."""
    return (kind.group, kind.plural) in _MAY_CREATE


def check_versions(kind: Kind, new: Object, old: Object, *, patched: bool = False) -> None:
    """Raise ``StatusError`` 409 if ``new`` has a different resourceVersion or uid than ``old``.

    Set ``patched`` if the new object is the result of a patch. A different uid then counts as a
    change to an immutable field, and raises 422.
    """
    given, stored = new["metadata"], old["metadata"]
    if not patched:
        check_uid(kind, stored["name"], new, stored.get("uid", ""))
    version = given.get("resourceVersion")
    if version != stored["resourceVersion"]:
        check_version(kind, version, old)
    if patched and given.get("uid") not in (None, "", stored.get("uid")):
        cause = Cause.invalid("metadata.uid", given["uid"], "field is immutable")
        raise errors.invalid(kind, stored["name"], [cause])


def check_uid(kind: Kind, name: str, new: Object, stored: str) -> None:
    """Raise ``StatusError`` 409 if the object ``new`` states a uid other than the stored one.

    ``stored`` is the uid of the existing object, or "" if there is none.
    """
    if (uid := new["metadata"].get("uid")) and uid != stored:
        detail = f"Precondition failed: UID in precondition: {uid}, UID in object meta: {stored}"
        raise errors.conflict(kind, name, detail)


def check_version(kind: Kind, given: str | None, old: Object, *, needed: bool = True) -> None:
    """Raise ``StatusError`` 409 if a request's resourceVersion (``given``) differs from ``old``'s.

    A non-numeric one raises 400. "0" counts as unset, since kubeadm's manifests use it. An unset
    one raises 422 if the kind requires a resourceVersion; pass ``needed=False`` to allow it anyway.
    """
    stored = old["metadata"]
    if given and not (given.isascii() and given.isdigit()):
        raise errors.bad_request(f"metadata.resourceVersion {quote(given[:40])} is not a number")
    version = (given or "").lstrip("0")
    if version and version != stored["resourceVersion"]:
        raise errors.conflict(kind, stored["name"])
    if needed and not version and _is_conditional(kind):
        cause = Cause.invalid("metadata.resourceVersion", 0, "must be specified for an update")
        named = errors.Resource(kind.group, kind.plural, kind.plural)
        raise errors.invalid(named, stored["name"], [cause])


def _is_conditional(kind: Kind) -> bool:
    listed = (kind.group, kind.plural) in _CONDITIONAL or (kind.group, "*") in _CONDITIONAL
    return listed or kind.definition is not None
