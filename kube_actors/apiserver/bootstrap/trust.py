"""Keeps this cluster's CAs in the objects that publish them.

A store that was restored from a snapshot names the CAs of another cluster. Bootstrap replaces them,
because no API server accepts their certificates any more. Afterwards a missing CA is only added, as
by Kubernetes' ClusterAuthenticationTrust controller, so that two writers never undo each other.
"""

from collections.abc import Mapping
from contextlib import suppress

from kube_actors.api import BUILTIN, Object, StatusError
from kube_actors.apiserver.bootstrap.objects import trust_objects
from kube_actors.apiserver.objects import encode_value
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.transaction import PlannedWrite, Stored, change, unchanged
from kube_actors.store.messages import DeleteRange, Txn


def merged(stored: Mapping[str, str], wanted: Mapping[str, str], *, replace: bool) -> Object:
    """Return the ConfigMap's data with our CAs; without ``replace``, other CAs stay in it."""
    data = {**wanted, **stored}
    for key, certificate in wanted.items():
        if not key.endswith("ca-file"):
            continue
        if replace:
            data[key] = certificate
        elif certificate.strip() not in data[key]:
            data[key] = certificate + data[key]
    return data


async def publish_trust(server: Server, *, replace: bool) -> None:
    """Update ``extension-apiserver-authentication``. Raises the store's errors.

    With ``replace``, also delete the ClusterTrustBundles of former serving CAs.
    """
    if not (objects := trust_objects(server.config)):
        return
    config_map, *bundles = objects

    async def decide(stored: Stored) -> PlannedWrite | None:
        old = stored.decode()
        data = merged(old.get("data") or {}, config_map["data"], replace=replace)
        return (
            None
            if data == old.get("data")
            else PlannedWrite(value=encode_value({**old, "data": data}))
        )

    kind, metadata = BUILTIN.find("configmaps"), config_map["metadata"]
    entry = server.cached(kind).get(metadata["namespace"], metadata["name"])
    if entry is not None and await decide(Stored(entry.value, entry.revision)):
        # If it is deleted or changed meanwhile, that change triggers another pass.
        with suppress(StatusError):
            await change(server, kind, entry.namespace, entry.name, decide)
    if replace and bundles:
        await _delete_former_bundles(server, bundles[0])


async def _delete_former_bundles(server: Server, current: Object) -> None:
    bundles = server.cache.resource("certificates.k8s.io", "clustertrustbundles")
    for entry in list(bundles.entries()):
        same_signer = entry.decode()["spec"].get("signerName") == current["spec"]["signerName"]
        if same_signer and entry.name != current["metadata"]["name"]:
            guard = unchanged(entry.key, entry.revision)
            await server.store.txn(Txn((guard,), (DeleteRange(entry.key),)))
