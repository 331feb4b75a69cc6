"""How a process finds the cluster it runs in: a kubeconfig where clients look for one.

Clients expect a pod's token at ``/var/run/secrets/kubernetes.io/serviceaccount``, which is the
host's here (see ``root``). So its own home has ``.kube/config`` with the paths that are meant. The
token is named, not copied: it is renewed.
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
    """Write ``.kube/config`` below a container's root if it has a token and the API an address."""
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
    # What a volume has put there is the pod's own.
    with suppress(OSError):
        write_new(root, (".kube", "config"), orjson.dumps(config), 0o600)
