"""Mountable secrets: a service account can restrict its pods to the secrets that it lists.

The deprecated annotation ``kubernetes.io/enforce-mountable-secrets`` turns this on.
"""

from collections.abc import Iterator
from typing import Any

from kube_actors.api import Object

_ENFORCED = "kubernetes.io/enforce-mountable-secrets"
_TRUE = ("1", "t", "T", "TRUE", "true", "True")


def foreign_secrets(account: Object, spec: Object) -> Iterator[str]:
    """Yield an error message for each secret that ``spec`` uses and ``account`` does not list."""
    metadata = account.get("metadata") or {}
    if (metadata.get("annotations") or {}).get(_ENFORCED) not in _TRUE:
        return
    name, secrets = metadata["name"], _names(account.get("secrets"))
    for what, secret in _used(spec):
        if secret not in secrets:
            yield (
                f'{what} secret.secretName="{secret}" is not allowed because service account '
                f"{name} does not reference that secret"
            )
    pulling = _names(account.get("imagePullSecrets"))
    for index, each in enumerate(spec.get("imagePullSecrets") or ()):
        if each.get("name", "") not in pulling:
            yield (
                f'imagePullSecrets[{index}].name="{each.get("name", "")}" is not allowed because '
                f"service account {name} does not reference that imagePullSecret"
            )


def _used(spec: Object) -> Iterator[tuple[str, str]]:
    for volume in spec.get("volumes") or ():
        if volume.get("secret") is not None:
            yield "volume with", volume["secret"].get("secretName", "")
    for field, kind in (("initContainers", "init container"), ("containers", "container")):
        for container in spec.get(field) or ():
            for variable in container.get("env") or ():
                key = (variable.get("valueFrom") or {}).get("secretKeyRef")
                if key is not None:
                    where = f"{kind} {container['name']} with envVar {variable['name']}"
                    yield f"{where} referencing", key.get("name", "")
            for source in container.get("envFrom") or ():
                if "secretRef" in source:
                    where = f"{kind} {container['name']} with envFrom"
                    yield f"{where} referencing", source["secretRef"].get("name", "")


def _names(references: Any) -> set[str]:
    return {each.get("name", "") for each in references or ()}
