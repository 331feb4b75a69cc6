"""Checks that PersistentVolumeClaims outlive their pods, and token Secrets die with accounts."""

from collections.abc import Iterator

from kube_actors.selftest.cluster.checkers.objects import PODS, node_of
from kube_actors.selftest.cluster.history import Change, History, Object

CLAIMS = "core/persistentvolumeclaims"
_TOKEN = "kubernetes.io/service-account-token"
_ACCOUNT = "kubernetes.io/service-account."


class ClaimsStay:
    """Checks ``claims-stay``: a PersistentVolumeClaim is not removed while a pod still uses it.

    Only pods that were bound when the deletion was requested count; a later one is rejected by its
    node.
    """

    def __init__(self) -> None:
        self._users: dict[str, list[str]] = {}

    def __call__(self, history: History, change: Change) -> Iterator[str]:
        before, after = change.before, change.object
        if change.resource != CLAIMS or before is None:
            return
        uid = before["metadata"]["uid"]
        if uid not in self._users:
            if after is not None and not after["metadata"].get("deletionTimestamp"):
                return
            self._users[uid] = users(history, before)
        if after is not None:
            return
        users_at_deletion = self._users.pop(uid)
        remaining_users = [pod for pod in users(history, before) if pod in users_at_deletion]
        if remaining_users:
            pod_uid = remaining_users[0]
            yield (
                f"{change.key} was deleted at revision {change.revision}, while pod {pod_uid} "
                "uses it"
            )


def users(history: History, claim: Object) -> list[str]:
    """Return the uids of the pods on nodes that use a claim."""
    name = claim["metadata"]["name"]
    namespace = claim["metadata"]["namespace"]
    return [
        pod["metadata"]["uid"]
        for pod in history.within(PODS, namespace)
        if node_of(pod)
        and any(
            (volume.get("persistentVolumeClaim") or {}).get("claimName") == name
            for volume in pod["spec"].get("volumes") or ()
        )
    ]


def unreconciled_token_secrets(history: History) -> list[str]:
    """Name every Secret that waits for its token, or that outlived its account."""
    accounts = history.of("core/serviceaccounts").values()
    uids = {account["metadata"]["uid"] for account in accounts}
    problems = []
    for key, secret in history.of("core/secrets").items():
        if secret.get("type") != _TOKEN:
            continue
        if not (secret.get("data") or {}).get("token"):
            problems.append(f"{key} has no token")
        elif secret["metadata"]["annotations"].get(f"{_ACCOUNT}uid") not in uids:
            problems.append(f"{key} is left of an account that is gone")
    return problems
