"""ServiceAccount controller: keeps a ``default`` account in every active namespace.

Pods that specify no account use it, and admission rejects them until it exists. It is recreated if
deleted.
"""

from kube_actors._base.frozen import frozen
from kube_actors.controllers.loop import (
    Controller,
    Create,
    Effect,
    Round,
    View,
    Watch,
    bare,
)
from kube_actors.controllers.namespaces.active_namespaces import (
    NamespaceRecord,
    namespace_keys,
    namespace_of_object,
    namespace_record,
)

DEFAULT = "default"


@frozen
class NamespaceAccount:
    """A namespace and whether its ``default`` ServiceAccount exists."""

    namespace: NamespaceRecord
    present: bool


def gather(view: View, key: str) -> NamespaceAccount | None:
    """Look up a namespace and its ``default`` ServiceAccount in the cache."""
    namespace = view.get("namespaces", "", key)
    if namespace is None:
        return None
    present = view.get("serviceaccounts", key, DEFAULT) is not None
    return NamespaceAccount(namespace, present)


def reconcile(state: NamespaceAccount, _round: Round) -> tuple[Effect, ...]:
    """Create the ``default`` ServiceAccount if it is missing."""
    if state.present or not state.namespace.active:
        return ()
    account = {
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": {"name": DEFAULT, "namespace": state.namespace.name},
    }
    return (Create(account, exists_ok=True),)


SERVICE_ACCOUNT: Controller[NamespaceAccount] = Controller(
    name="serviceaccount",
    account="service-account-controller",
    watches=(
        Watch("namespaces", namespace_record, namespace_keys),
        Watch("serviceaccounts", bare, namespace_of_object),
    ),
    gather=gather,
    reconcile=reconcile,
)
