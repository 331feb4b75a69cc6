"""Chooses the kubeconfig files to load, and the context to use from them."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from kube_actors.client.kubeconfig.client_config import ClientConfig, resolve
from kube_actors.client.kubeconfig.files import (
    BadKubeconfig,
    Merged,
    MissingKubeconfig,
    Section,
    merge_files,
)
from kube_actors.serialization import Document, InputError, read_text

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")


def load_config(
    path: str | Path | Mapping[str, Any] | None = None,
    context: str = "",
    *,
    default: str | Path = "~/.kube/config",
    in_cluster: bool = True,
    environ: Mapping[str, str] | None = None,
) -> ClientConfig:
    """Load a kubeconfig, and return the connection settings of one of its contexts.

    The file is ``path`` if given. Otherwise the files in $KUBECONFIG are merged or, if that is
    unset, ``default`` is read.

    Args:
        path: the only file to read, which must exist, or the content of a kubeconfig.
        context: the context to use instead of the current-context.
        default: the file to read when $KUBECONFIG is unset or empty.
        in_cluster: in a pod, use its service account if neither the caller nor a file selects
            anything.
        environ: the environment variables to go by, instead of this process's.

    Raises:
        BadKubeconfig: with the file, the line and the remedy.
    """
    environ = os.environ if environ is None else environ
    listed = environ.get("KUBECONFIG", "")
    if isinstance(path, Mapping):
        paths, merged, in_cluster = [], Merged(), False
        merged.add(Document(dict(path), "the kubeconfig", 0, ""))
    else:
        names = [path] if path else listed.split(os.pathsep) if listed else [default]
        paths = [Path(os.path.expanduser(name)) for name in dict.fromkeys(names) if name]
        merged = merge_files(paths)
    if context or merged.current:
        if merged.sources:
            return _select(merged, context, environ)
    elif in_cluster and not path and (config := _in_cluster(environ)):
        return config
    if merged.sources:
        remedy = f"set it, or name a context ({_known(merged.contexts)})"
        raise BadKubeconfig(
            f"{', '.join(merged.sources)}: current-context is not set; "
            + (remedy if merged.contexts else "the kubeconfig is empty or defines no contexts")
        )
    origin = " (from $KUBECONFIG)" if listed and not path else ""
    raise MissingKubeconfig(
        f"no kubeconfig at {', '.join(map(str, paths)) or repr(listed)}{origin}"
    )


def _select(merged: Merged, wanted: str, environ: Mapping[str, str]) -> ClientConfig:
    name = wanted or (merged.current.text("current-context") if merged.current else "")
    if (context := merged.contexts.get(name)) is None:
        problem = f"context {name!r} does not exist ({_known(merged.contexts)})"
        if merged.current and not wanted:
            raise merged.current.error(problem, "current-context")
        raise BadKubeconfig(f"{', '.join(merged.sources)}: {problem}")
    if (cluster := merged.clusters.get(context.text("cluster"))) is None:
        problem = f"cluster {context.text('cluster')!r} does not exist ({_known(merged.clusters)})"
        raise context.error(problem, "cluster")
    # As in client-go, a context whose user is not defined is anonymous.
    user = merged.users.get(context.text("user")) or Section(context.document, context.keys, {})
    return resolve(name, context.text("namespace"), cluster, user, environ)


def _known(entries: Mapping[str, Section]) -> str:
    return f"defined: {', '.join(map(repr, sorted(entries))) or 'none'}"


def _in_cluster(environ: Mapping[str, str]) -> ClientConfig | None:
    host, port = environ.get("KUBERNETES_SERVICE_HOST"), environ.get("KUBERNETES_SERVICE_PORT")
    if not host or not port or not os.path.isfile(SERVICE_ACCOUNT / "token"):
        return None
    try:
        namespace = environ.get("POD_NAMESPACE") or read_text(SERVICE_ACCOUNT / "namespace").strip()
    except InputError:
        namespace = ""
    fields = {
        "server": f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}",
        "certificate-authority": "ca.crt" if os.path.exists(SERVICE_ACCOUNT / "ca.crt") else "",
        "tokenFile": "token",
    }
    section = Section(Document(fields, str(SERVICE_ACCOUNT / "token"), 0, ""), (), fields)
    return resolve("", namespace, section, section, environ)
