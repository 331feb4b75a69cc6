"""NodeRestriction for TokenRequests: tokens must be bound to the node's pods and audiences."""

from collections.abc import Callable, Iterator

from kube_actors.api import Object, errors
from kube_actors.apiserver.admission.node.errors import NodeRestrictionError
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.objects import references
from kube_actors.apiserver.request import User

_ACCOUNTS = errors.Resource("", "serviceaccounts", "ServiceAccount")
_PODS = errors.Resource("", "pod", "Pod")


def restrict_token(
    user: User,
    cache: WatchCache,
    account: tuple[str, str],
    spec: Object,
    may_ask: Callable[[str], bool],
) -> None:
    """Raise ``StatusError`` 403 or 404 if the user is a node that may not request this token.

    ``account`` is the service account's namespace and name, and ``spec`` is the TokenRequest's
    spec. An audience that none of the pod's volumes uses needs an RBAC permission, which
    ``may_ask`` checks.
    """
    if user.node is None:
        return
    namespace, name = account
    try:
        if not user.node:
            raise NodeRestrictionError(f'could not determine node from user "{user.name}"')
        _check_audience(_bound_pod(user.node, cache, namespace, spec), cache, spec, may_ask)
    except NodeRestrictionError as refused:
        raise errors.forbidden(_ACCOUNTS, name, str(refused)) from None


def _bound_pod(node: str, cache: WatchCache, namespace: str, spec: Object) -> Object:
    reference = spec.get("boundObjectRef") or {}
    meant = (reference.get("apiVersion"), reference.get("kind")) == ("v1", "Pod")
    if not meant or not reference.get("name"):
        raise NodeRestrictionError("node requested token not bound to a pod")
    if not reference.get("uid"):
        raise NodeRestrictionError("node requested token with a pod binding without a uid")
    entry = cache.resource("", "pods").get(namespace, reference["name"])
    if entry is None:
        raise errors.not_found(_PODS, reference["name"])
    pod = entry.decode()
    if pod["metadata"]["uid"] != reference["uid"]:
        raise NodeRestrictionError(
            f"the UID in the bound object reference ({reference['uid']}) does not match the UID in "
            "record. The object might have been deleted and then recreated"
        )
    if (pod.get("spec") or {}).get("nodeName") != node:
        raise NodeRestrictionError(
            "node requested token bound to a pod scheduled on a different node"
        )
    return pod


def _check_audience(
    pod: Object, cache: WatchCache, spec: Object, may_ask: Callable[[str], bool]
) -> None:
    audiences = spec.get("audiences") or [""]
    if len(audiences) > 1:
        raise NodeRestrictionError("node may only request 0 or 1 audiences")
    if audiences[0] not in _audiences_of(pod, cache) and not may_ask(audiences[0]):
        raise NodeRestrictionError(f'audience "{audiences[0]}" not found in pod spec volume')


def _audiences_of(pod: Object, cache: WatchCache) -> Iterator[str]:
    yield from references.token_audiences_of(pod)
    drivers = cache.resource("storage.k8s.io", "csidrivers")
    for name in references.csi_drivers_of(pod):
        entry = drivers.get("", name)
        requests = (entry.decode()["spec"].get("tokenRequests") or ()) if entry is not None else ()
        for request in requests:
            yield request.get("audience") or ""
