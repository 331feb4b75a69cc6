"""Where a cluster is and who we are to it, by a kubeconfig or by what a pod is given."""

import os
import ssl
import tempfile
from base64 import b64decode, b64encode
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

import yaml
from attrs import frozen

from kube_actors.actor.tcp import trusting
from kube_actors.api import with_port
from kube_actors.boundary import write_private
from kube_actors.client.remote.plugin import Plugin

_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_UNSUPPORTED = ("auth-provider", "username", "as", "proxy-url")
_OF_CLUSTER = ("server", "tls-server-name", "insecure-skip-tls-verify")


class BadKubeconfig(ValueError):
    """No cluster can be reached by it; the message names the file and what to do."""


@frozen
class Access:
    """``token`` is asked for each request, as files of tokens are renewed; "" is none.

    It raises OSError or ValueError. ``refused`` is told of one that got a 401. ``server_name`` is
    whose certificate is expected, if not that of the server's host.
    """

    server: str
    tls: ssl.SSLContext
    server_name: str
    token: Callable[[], Awaitable[str]]
    refused: Callable[[str], None] = lambda token: None


def find_access(path: str | Path | None = None, context: str = "") -> Access:
    """Read ``path``, else the first of $KUBECONFIG, a pod's own account or ~/.kube/config.

    Raises BadKubeconfig.
    """
    path = path or os.environ.get("KUBECONFIG", "").split(os.pathsep)[0]
    host = "" if path else os.environ.get("KUBERNETES_SERVICE_HOST")
    file = _ACCOUNT / "token" if host else Path(path or "~/.kube/config").expanduser()
    try:
        if host:
            server = f"https://{with_port(host, os.environ['KUBERNETES_SERVICE_PORT'])}"
            said = {"server": server, "certificate-authority": "ca.crt", "tokenFile": "token"}
        else:
            config = yaml.safe_load(file.read_bytes())
            chosen = _named(config, "context", context or config["current-context"])
            said = _named(config, "cluster", chosen["cluster"])
            said |= _named(config, "user", chosen["user"])
        return _access(said, file.parent)
    except KeyError as error:
        raise BadKubeconfig(f"{file} lacks {error}") from None
    except (OSError, ValueError) as error:
        raise BadKubeconfig(f"{file}: {error}") from None
    except (TypeError, yaml.YAMLError):
        raise BadKubeconfig(f"{file} is no kubeconfig") from None


def _named(config: Mapping[str, Any], what: str, name: str) -> dict[str, Any]:
    known = {each["name"]: each[what] for each in config[f"{what}s"]}
    if name not in known:
        raise ValueError(f"there is no {what} {name!r}: there are {', '.join(known)}")
    return dict(known[name])


def _access(said: Mapping[str, Any], directory: Path) -> Access:
    def content(name: str) -> bytes:
        if said.get(f"{name}-data"):
            return b64decode(said[f"{name}-data"])
        return Path(directory, said[name]).read_bytes() if said.get(name) else b""

    for name in filter(said.get, _UNSUPPORTED):
        raise ValueError(f"{name} is not supported: go through `kubectl proxy`")
    if said.get("insecure-skip-tls-verify") or not said["server"].startswith("https:"):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    else:
        tls = trusting(content("certificate-authority"))
    if key := content("client-key"):
        _present(tls, key + b"\n" + content("client-certificate"))
    where = (said["server"], tls, said.get("tls-server-name") or "")
    if said.get("exec") and not any(map(said.get, ("token", "tokenFile"))) and not key:
        cluster = {name: said[name] for name in _OF_CLUSTER if name in said}
        cluster["certificate-authority-data"] = b64encode(content("certificate-authority")).decode()
        plugin = Plugin(said["exec"], cluster, directory, partial(_present, tls))
        return Access(*where, plugin.token, plugin.refused)

    async def token() -> str:
        return content("tokenFile").decode().strip() or str(said.get("token") or "")

    return Access(*where, token)


def _present(tls: ssl.SSLContext, pair: bytes) -> None:
    # The ssl module takes a chain from files only.
    with tempfile.TemporaryDirectory() as scratch:
        write_private(Path(scratch, "pair"), pair)
        tls.load_cert_chain(Path(scratch, "pair"))
