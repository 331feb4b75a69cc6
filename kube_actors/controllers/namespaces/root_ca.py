"""Publishes the cluster's CA certificate as ConfigMap ``kube-root-ca.crt`` in every namespace.

Every pod's service account volume projects it, so that pods can verify the API server. Deleted or
changed ones are put back.
"""

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Create,
    Effect,
    Patch,
    Round,
    View,
    Watch,
    identity,
)
from kube_actors.controllers.namespaces.active_namespaces import (
    NamespaceRecord,
    namespace_keys,
    namespace_of_object,
    namespace_record,
)

NAME = "kube-root-ca.crt"
DESCRIPTION = "kubernetes.io/description"
DESCRIPTION_TEXT = (
    "Contains a CA bundle that can be used to verify the kube-apiserver when using internal "
    "endpoints such as the internal service IP or kubernetes.default.svc. No other usage is "
    "guaranteed across distributions of Kubernetes clusters."
)


@frozen
class BundleRecord(CachedObject):
    """A cached root CA ConfigMap; ``certificate`` is None unless ``ca.crt`` is its only key."""

    certificate: str | None


@frozen
class NamespaceBundle:
    """The input for publishing the cluster's CA ``certificate`` in one namespace.

    ``bundle`` is the namespace's existing ``kube-root-ca.crt`` ConfigMap, or None.
    """

    namespace: NamespaceRecord
    certificate: str
    bundle: BundleRecord | None


def bundle_record(obj: Object) -> BundleRecord:
    """Build the cache record of a root CA ConfigMap."""
    data = obj.get("data") or {}
    alone = len(data) == 1 and not obj.get("binaryData")
    return BundleRecord(*identity(obj), certificate=data.get("ca.crt") if alone else None)


def reconcile(state: NamespaceBundle, _round: Round) -> tuple[Effect, ...]:
    """Create the root CA ConfigMap, or restore its content."""
    if not state.namespace.active or not state.certificate:
        return ()
    bundle = state.bundle
    if bundle is None:
        config_map = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {
                "name": NAME,
                "namespace": state.namespace.name,
                "annotations": {DESCRIPTION: DESCRIPTION_TEXT},
            },
            "data": {"ca.crt": state.certificate},
        }
        return (Create(config_map),)
    if bundle.certificate == state.certificate:
        return ()
    # A JSON patch replaces all of ``data``, which removes any other keys.
    body = [{"op": "add", "path": "/data", "value": {"ca.crt": state.certificate}}]
    return (Patch("ConfigMap", bundle.namespace, NAME, body, type="json", gone_ok=True),)


def root_ca_publisher(certificate: str) -> Controller[NamespaceBundle]:
    """Create the controller that publishes ``certificate`` (PEM)."""

    def gather(view: View, key: str) -> NamespaceBundle | None:
        namespace = view.get("namespaces", "", key)
        if namespace is None:
            return None
        return NamespaceBundle(namespace, certificate, view.get("configmaps", key, NAME))

    return Controller(
        name="root-ca-certificate-publisher",
        account="root-ca-cert-publisher",
        watches=(
            Watch("namespaces", namespace_record, namespace_keys),
            Watch(
                "configmaps",
                bundle_record,
                namespace_of_object,
                field_selector=f"metadata.name={NAME}",
                updated=True,
            ),
        ),
        gather=gather,
        reconcile=reconcile,
    )
