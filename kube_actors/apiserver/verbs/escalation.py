"""Privilege escalation checks on writes of roles, bindings and trust bundles."""

from functools import partial

from kube_actors.api import Object
from kube_actors.apiserver.admission import restrict_attesting
from kube_actors.apiserver.auth import Attributes, Grant, check_grant, may_escalate
from kube_actors.apiserver.call import Call


async def catch_up(call: Call) -> None:
    """Wait until the watch cache holds every role acknowledged before this write.

    The role being bound may have just been created through another master. Raises the store's
    error if the cache's freshness cannot be confirmed; nothing is written in that case.
    """
    if may_escalate(call.kind, call.user):
        stale = await call.server.read_index.wait()
        if stale is not None:
            raise stale


def check(call: Call, new: Object, old: Object | None = None) -> None:
    """Reject a write of a role, binding or trust bundle that would exceed the caller's rights.

    Raises ``StatusError`` 403, or 404 for a binding to a missing role.
    """
    if may_escalate(call.kind, call.user):
        grant = Grant(call.kind, call.namespace, call.name, new, old)
        check_grant(call.server.authorizer, call.user, grant)
    elif (call.kind.group, call.kind.plural) == ("certificates.k8s.io", "clustertrustbundles"):
        restrict_attesting(partial(may_use_signer, call), call.kind, new, old)


def may_use_signer(call: Call, verb: str, signer: str) -> bool:
    """Check whether the caller may ``approve``, ``sign`` or ``attest`` for this signer."""
    attributes = Attributes(verb, "certificates.k8s.io", "signers", name=signer)
    return call.server.authorizer.allows(call.user, attributes)
