"""The validated connection settings of one kubeconfig context: server, proxy and user.

These fields and variables are read:

- ``server``: may have a path, which prefixes every request. Without a scheme it is plain HTTP, and
  no credentials are sent
- ``certificate-authority``, ``-data``: give only one of the two; without either, the machine's root
  certificates are trusted
- ``tls-server-name``, ``insecure-skip-tls-verify``, ``disable-compression``: as in kubectl
- ``proxy-url``: ``http``, ``https`` or ``socks5``, with ``user:password@``. For ``socks5``,
  ``connect()`` needs ``pip install 'httpx[socks]'``
- ``$HTTPS_PROXY``, ``$HTTP_PROXY``, ``$NO_PROXY``: used without ``proxy-url``. ``NO_PROXY`` takes
  domains, addresses, CIDR ranges and ports. Loopback is never proxied
- ``client-certificate``, ``client-key``, ``-data``: files are read again after a 401
- ``token``, ``tokenFile``: the file wins, and is read for every request
- ``username``, ``password``: basic authentication
- ``exec``: ``client.authentication.k8s.io/v1`` and ``v1beta1``; run again when its credential has
  expired or got a 401. Ignored if the user has other credentials
- ``as``, ``as-uid``, ``as-groups``, ``as-user-extra``: impersonation
- ``namespace``: the client's default, ``client.namespace``
- ``auth-provider``: not supported: use an ``exec`` plugin
"""

import re
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping
from urllib.parse import SplitResult, quote, urlsplit

from attrs import field, frozen

from kube_actors.client.kubeconfig.exec_plugin import ExecPlugin, parse_exec
from kube_actors.client.kubeconfig.files import Section
from kube_actors.client.kubeconfig.proxies import proxy_from_environment
from kube_actors.serialization import InputError, read_bytes

_EXEC_EXTENSION = "client.authentication.k8s.io/exec"
_CLUSTER_FIELDS_FOR_PLUGINS = (
    "server",
    "tls-server-name",
    "insecure-skip-tls-verify",
    "proxy-url",
    "disable-compression",
)


@frozen
class ClientConfig:
    """Everything that is needed to reach one cluster as one user.

    ``server`` is a URL without a trailing slash and may have a path, which is a prefix of every
    request. ``proxy`` is a URL, or "" for a direct connection. ``context`` is the context's name,
    or "" if the settings come from a pod's service account.
    """

    context: str
    namespace: str
    server: str
    proxy: str = field(repr=False)
    cluster: Section
    user: Section
    plugin: ExecPlugin | None
    impersonation: tuple[tuple[str, str], ...]

    @property
    def server_name(self) -> str:
        """The name that the server's certificate must have."""
        return self.cluster.text("tls-server-name") or urlsplit(self.server).hostname or ""

    @property
    def compression(self) -> bool:
        """True unless the cluster sets disable-compression."""
        return not self.cluster.fields.get("disable-compression")


def resolve(
    context: str, namespace: str, cluster: Section, user: Section, environ: Mapping[str, str]
) -> ClientConfig:
    """Validate a kubeconfig context's cluster and user, and return the connection settings.

    The rules are client-go's. Raises BadKubeconfig.
    """
    if not cluster.text("server"):
        raise cluster.error("no server is defined")
    url = _url(cluster, "server", ("https", "http"))
    server = f"{url.scheme}://{url.netloc.rpartition('@')[2]}{url.path.rstrip('/')}"
    if cluster.text("proxy-url"):
        proxy = _url(cluster, "proxy-url", ("http", "https", "socks5")).geturl()
    else:
        proxy = proxy_from_environment(url, environ)
    authority = content(cluster, "certificate-authority")
    _validate_user(user)
    plugin = None
    if user.fields.get("exec") is not None:
        plugin = parse_exec(user, _cluster_info(cluster, authority))
    impersonation = tuple(_impersonation(user))
    if "://" not in cluster.text("server"):
        # client-go never sends credentials in clear text. Here a file may ask for that by an
        # explicit http://, which operators under simulation need.
        user, plugin = Section(user.document, user.keys, {}), None
    elif authority and cluster.fields.get("insecure-skip-tls-verify"):
        problem = "insecure-skip-tls-verify and a certificate authority are mutually exclusive"
        raise cluster.error(problem, "insecure-skip-tls-verify")
    elif user.fields.get("auth-provider") is not None:
        problem = "auth-provider is not supported: use an exec plugin, or `kubectl proxy`"
        raise user.error(problem, "auth-provider")
    static = ("token", "tokenFile", "username", "client-certificate", "client-certificate-data")
    if any(map(user.text, static)):
        plugin = None
    return ClientConfig(
        context, namespace or "default", server, proxy, cluster, user, plugin, impersonation
    )


def content(section: Section, name: str) -> bytes:
    """Return a certificate or key that a kubeconfig holds either inline or as a file path.

    For ``name`` "client-key", that is ``client-key-data`` or the file ``client-key``. Returns b""
    if neither is set. Raises BadKubeconfig.
    """
    data, path = section.text(f"{name}-data"), section.path(name)
    if data and path:
        raise section.error(f"{name}-data and {name} are both specified: remove one", name)
    try:
        # A folded YAML scalar has spaces where the lines of the base64 text ended.
        return read_bytes(path) if path else b64decode("".join(data.split()), validate=True)
    except InputError as error:
        raise section.error(f"unable to read {name} {error}", name) from None
    except ValueError:
        raise section.error(f"{name}-data is not valid base64", f"{name}-data") from None


def _url(cluster: Section, name: str, schemes: tuple[str, ...]) -> SplitResult:
    text = cluster.text(name)
    # client-go reads a server without a scheme as plain HTTP, and allows it no path.
    if name == "server" and "/" not in text.rstrip("/"):
        text = f"http://{text}"
    try:
        url = urlsplit(text)
        if (
            url.scheme in schemes
            and url.hostname
            and url.port != 0
            and re.fullmatch("[!-~]+", text)
        ):
            return url
    except ValueError:
        pass
    forms = " or ".join(f"{scheme}://HOST:PORT" for scheme in schemes)
    raise cluster.error(f"{name} is not a valid URL: expected {forms}", name)


def _validate_user(user: Section) -> None:
    if (user.text("token") or user.text("tokenFile")) and (
        user.text("username") or user.text("password")
    ):
        raise user.error("more than one authentication method: remove the token or the username")
    if content(user, "client-certificate") and not content(user, "client-key"):
        raise user.error("a client certificate needs client-key-data or client-key")
    if user.fields.get("exec") is not None and user.fields.get("auth-provider") is not None:
        raise user.error("auth-provider and exec are mutually exclusive", "auth-provider")
    for name in ("as-uid", "as-groups", "as-user-extra"):
        if user.fields.get(name) and not user.text("as"):
            raise user.error(f"{name} needs `as`, the user to impersonate", name)
    if not all(value.isprintable() for _, value in _impersonation(user)):
        raise user.error("a value to impersonate contains a control character", "as")


def _impersonation(user: Section) -> Iterator[tuple[str, str]]:
    for name, header in (("as", "impersonate-user"), ("as-uid", "impersonate-uid")):
        if user.text(name):
            yield header, user.text(name)
    for group in user.fields.get("as-groups") or ():
        yield "impersonate-group", group or ""
    for key, values in (user.fields.get("as-user-extra") or {}).items():
        for value in values or ():
            yield f"impersonate-extra-{quote(key, safe='')}", value or ""


def _cluster_info(cluster: Section, authority: bytes) -> dict[str, object]:
    info = {name: cluster.fields.get(name) for name in _CLUSTER_FIELDS_FOR_PLUGINS}
    info["certificate-authority-data"] = b64encode(authority).decode()
    for each in cluster.fields.get("extensions") or ():
        if each and each.get("name") == _EXEC_EXTENSION:
            info["config"] = each.get("extension")
    return {name: value for name, value in info.items() if value}
