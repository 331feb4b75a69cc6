"""Writes an in-cluster kubeconfig for a container that has no mount namespace.

Clients expect a pod's token at ``/var/run/secrets/kubernetes.io/serviceaccount``, but here that is
a host path (see ``linked``). So ``.kube/config`` in the container's home gives the actual paths. It
refers to the token file rather than copying it, because the token is renewed.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import orjson

from kube_actors.api import with_port
from kube_actors.node.confinement import write_new
from kube_actors.node.runtimes.protocol import Mount

PLACE = "/var/run/secrets/kubernetes.io/serviceaccount"


def write_kubeconfig(
    root: Path, mounts: Sequence[Mount], namespace: str, env: Mapping[str, str]
) -> None:
    """Write ``.kube/config`` below ``root`` if the container has a token and an API address."""
    place, host = f"{root}{PLACE}", env.get("KUBERNETES_SERVICE_HOST")
    if not host or not any(mount.container_path == PLACE for mount in mounts):
        return
    port = env.get("KUBERNETES_SERVICE_PORT", "443")
    cluster = {
        "server": f"https://{with_port(host, port)}",
        "certificate-authority": f"{place}/ca.crt",
        "tls-server-name": "kubernetes.default.svc",
    }
    context = {"cluster": "own", "user": "own", "namespace": namespace}
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "own", "cluster": cluster}],
        "users": [{"name": "own", "user": {"tokenFile": f"{place}/token"}}],
        "contexts": [{"name": "own", "context": context}],
        "current-context": "own",
    }
    # Do not overwrite a file that one of the pod's volumes provides.
    with suppress(OSError):
        write_new(root, (".kube", "config"), orjson.dumps(config), 0o600)
