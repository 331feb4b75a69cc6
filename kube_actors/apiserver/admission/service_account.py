"""ServiceAccount admission plugin: sets a pod's account (``default``) and mounts its token.

The token, the cluster's CA certificate and the namespace go into a projected volume at the standard
path; the kubelet fills it. A mirror pod has no account. Rules and messages are those of
kube-apiserver's plugin.
"""

from random import Random
from typing import Any

from kube_actors.api import Object
from kube_actors.apiserver.admission.attributes import Admission
from kube_actors.apiserver.admission.mountable_secrets import foreign_secrets
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.objects import generate_name, references

DEFAULT = "default"
MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"
_VOLUME = "kube-api-access-"
_NAMESPACE = {"apiVersion": "v1", "fieldPath": "metadata.namespace"}
# Shared by all pods, which is safe because pod fields are never modified in place.
_SOURCE = {
    "defaultMode": 0o644,
    "sources": [
        # Clients renew the token well within the hour; the odd lifetime identifies it as this one.
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {
            "configMap": {
                "name": "kube-root-ca.crt",
                "items": [{"key": "ca.crt", "path": "ca.crt"}],
            }
        },
        {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": _NAMESPACE}]}},
    ],
}


def admit(admission: Admission, pod: Object) -> None:
    """Set the pod's account, token volume and pull secrets; raises ``StatusError`` 403.

    If the cluster issues no tokens, none is mounted.
    """
    spec = pod.setdefault("spec", {})
    if references.is_mirror(pod):
        _check_mirror(admission, pod)
        return
    name = spec.get("serviceAccountName") or spec.get("serviceAccount") or DEFAULT
    spec["serviceAccountName"] = spec["serviceAccount"] = name
    account = _account(admission, name, pod)
    if admission.config.service_account_key_pem and _mounts_token(account, spec):
        _mount_token(spec, admission.random)
    if not spec.get("imagePullSecrets") and account.get("imagePullSecrets"):
        named = account["imagePullSecrets"]
        spec["imagePullSecrets"] = [{"name": each.get("name", "")} for each in named]
    text = next(foreign_secrets(account, spec), "")
    if text:
        raise admission.forbidden(pod, text)


def lacks_default(cache: WatchCache, namespace: str) -> bool:
    """Check whether the cache lacks the namespace's ``default`` service account."""
    return cache.resource("", "serviceaccounts").get(namespace, DEFAULT) is None


def _account(admission: Admission, name: str, pod: Object) -> Object:
    entry = admission.cache.resource("", "serviceaccounts").get(admission.namespace, name)
    if entry is not None:
        return entry.decode()
    if name == DEFAULT and not admission.config.standalone:
        # A controller creates the default account; do not reject a pod that gets there first.
        return {}
    text = f'service account {admission.namespace}/{name}: serviceaccount "{name}" not found'
    raise admission.forbidden(pod, f"error looking up {text}")


def _mounts_token(account: Object, spec: Object) -> bool:
    for part in (spec, account):
        wanted = part.get("automountServiceAccountToken")
        if wanted is not None:
            return bool(wanted)
    return True


def _mount_token(spec: Object, random: Random) -> None:
    """Mount the token in every container that has no other mount at its path."""
    volumes = spec.get("volumes") or []
    given = (each["name"] for each in volumes if each.get("name", "").startswith(_VOLUME))
    known = next(given, "")
    name = known or generate_name(_VOLUME, random)
    mount = {"name": name, "readOnly": True, "mountPath": MOUNT_PATH}
    mounted = False
    for field in ("initContainers", "containers"):
        containers: list[Any] = []
        for container in spec.get(field) or ():
            mounts = container.get("volumeMounts") or []
            if not any(each.get("mountPath") == MOUNT_PATH for each in mounts):
                container, mounted = {**container, "volumeMounts": [*mounts, mount]}, True
            containers.append(container)
        if containers:
            spec[field] = containers
    if mounted and not known:
        spec["volumes"] = [*volumes, {"name": name, "projected": _SOURCE}]


def _check_mirror(admission: Admission, pod: Object) -> None:
    # A mirror pod represents a static pod, which gets no credentials from the API.
    spec = pod["spec"]
    if spec.get("serviceAccountName") or spec.get("serviceAccount"):
        what = "reference service accounts"
    elif any(references.secrets_of(pod)):
        what = "reference secrets"
    elif list(references.token_audiences_of(pod)):
        what = "use ServiceAccountToken volume projections"
    else:
        return
    raise admission.forbidden(pod, f"a mirror pod may not {what}")
