"""Reads kube-apiserver's command line. Each flag is honoured, harmless and ignored, or refused.

A suite that sets a flag depends on its effect. Ignoring such a flag could let the suite pass here
and fail on Kubernetes.
"""

import csv
import ipaddress
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Final

import attrs
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1
from cryptography.hazmat.primitives.serialization import Encoding

from kube_actors._base.frozen import frozen
from kube_actors.actor import Address
from kube_actors.api import DEFAULT_RELEASE, Release, release_of
from kube_actors.apiserver import ApiServerConfig, StaticToken
from kube_actors.apiserver.admission import OPTIONAL_PLUGINS
from kube_actors.apiserver.audit import AuditFlags
from kube_actors.apiserver.auth import KeyPair, load_key
from kube_actors.apiserver.oidc import load_issuers
from kube_actors.cluster.stand_ins.feature_gates import read_feature_gates, read_runtime_config
from kube_actors.cluster.stand_ins.go_flags import parse_bool, split_flags
from kube_actors.cluster.stand_ins.server import Refused
from kube_actors.serialization import go_duration_s

IGNORED: Final = (
    # Logs and profiles.
    *("v", "vmodule", "log-*", "logging-format", "logtostderr", "alsologtostderr"),
    *("profiling", "contention-profiling"),
    # The connection to etcd, and caches of its content.
    *("etcd-*", "storage-*", "watch-cache", "watch-cache-sizes", "default-watch-cache-size"),
    "delete-collection-workers",
    # Capacity, and the times of the start and the stop.
    *("max-requests-inflight", "max-mutating-requests-inflight", "enable-priority-and-fairness"),
    *("http2-max-streams-per-connection", "shutdown-*", "livez-grace-period"),
    *("permit-address-sharing", "permit-port-sharing"),
    # How nodes and pods, which envtest lacks, would reach the server and be reached by it.
    *("advertise-address", "external-hostname", "endpoint-reconciler-type", "kubelet-*"),
    # The signing key verifies the server's own tokens.
    "service-account-key-file",
)
"""Patterns of the flags whose effect no client of an empty control plane can observe."""

_FIXED: Final = {
    "enable-garbage-collector": "true",
    "allow-privileged": "true",
    "insecure-port": "0",
    "service-account-lookup": "true",
    "audit-log-format": "json",
}
"""The flags that can have only the value that describes this API server."""
_ALWAYS_ENABLED: Final = frozenset(
    {
        *("CertificateApproval", "CertificateSigning", "ClusterTrustBundleAttest", "PodSecurity"),
        *("MutatingAdmissionPolicy", "ResourceQuota", "LimitRanger"),
        *("ValidatingAdmissionPolicy", "NodeRestriction"),
        *("NamespaceLifecycle", "PodTopologyLabels"),
    }
)
_OFF_BY_DEFAULT: Final = frozenset(
    {
        *("AlwaysDeny", "AlwaysPullImages", "DenyServiceExternalIPs", "EventRateLimit"),
        *("ExtendedResourceToleration", "ImagePolicyWebhook", "LimitPodHardAntiAffinityTopology"),
        *("NamespaceAutoProvision", "NamespaceExists", "OwnerReferencesPermissionEnforcement"),
        *("PodNodeSelector", "PodTolerationRestriction", "AlwaysAdmit"),
    }
)
"""The admission plugins that kube-apiserver runs only on request, so disabling them is harmless."""


@frozen
class ApiServerFlags:
    """What a command line asks of the API server.

    Attributes:
        listen: The address of the HTTPS listener, as HOST:PORT.
        certificate: The serving certificate and its key.
        client_authority_pem: The CAs of client certificates, or None to accept no certificate.
        etcd_servers: The URLs of the etcd that would hold the objects.
        settings: Values for fields of ``ApiServerConfig``.
    """

    listen: str
    certificate: KeyPair
    client_authority_pem: bytes | None = attrs.field(repr=False)
    etcd_servers: tuple[str, ...]
    settings: Mapping[str, Any] = attrs.field(repr=False)


class _Unread:
    """The flags that have not been read yet. Reading a flag removes it."""

    def __init__(self, flags: dict[str, list[str]], directory: Path) -> None:
        self.flags, self._directory = flags, directory

    def text(self, name: str, default: str = "") -> str:
        return self.flags.pop(name, [default])[-1]

    def items(self, name: str) -> list[str]:
        """Read a flag that takes a comma-separated list, and may be repeated."""
        values = ",".join(self.flags.pop(name, ())).split(",")
        return [value.strip() for value in values if value.strip()]

    def path(self, name: str) -> Path | None:
        return self._directory / text if (text := self.text(name)) else None


@contextmanager
def _reading(name: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Refused(f"--{name}: {error.filename}: {error.strerror}") from None
    except ValueError as error:
        raise Refused(f"--{name}: {error}") from None


def read_apiserver_flags(
    arguments: Sequence[str], directory: Path, release: Release = DEFAULT_RELEASE
) -> ApiServerFlags:
    """Read a command line and the files that it names. Raises Refused.

    Relative paths begin at ``directory``. ``--emulated-version`` replaces ``release``.
    """
    given, words = split_flags(arguments)
    if words := [word for word in words if word]:  # envtest's old templates leave empty arguments.
        raise Refused(f"it takes only flags, not {words[0]!r}")
    flags = _Unread(given, directory)
    host, port = flags.text("bind-address", "127.0.0.1"), flags.text("secure-port", "6443")
    if not port.isdecimal() or not 0 < int(port) < 65536:
        raise Refused(f"--secure-port takes a port from 1 to 65535, not {port!r}")
    settings: dict[str, Any] = {"advertise_port": int(port), **_admission(flags), **_access(flags)}
    with _reading("client-ca-file"):
        authority = _read_certificates(path) if (path := flags.path("client-ca-file")) else None
        if authority is not None:
            settings["authority_pem"] = authority
    for name, read in _SETTINGS.items():
        if name in flags.flags:
            with _reading(name):
                settings |= read(flags)
                ApiServerConfig(stores=(Address("store/1"),), **settings)  # Validates the value.
    certificate, etcd_servers = _certificate(flags), tuple(flags.items("etcd-servers"))
    with _reading("emulated-version"):
        version = flags.text("emulated-version", str(release)).removeprefix("kube=")
        settings["release"] = release = release_of(version)
    settings["feature_gates"] = gates = read_feature_gates(flags.items("feature-gates"), release)
    settings["kinds"] = read_runtime_config(flags.items("runtime-config"), gates, release)
    _check_rest(flags.flags)
    return ApiServerFlags(f"{host}:{port}", certificate, authority, etcd_servers, settings)


def read_extra_args(arguments: Mapping[str, str]) -> dict[str, Any]:
    """Read flags that are added to kubeadm's, and return fields of ``ApiServerConfig``.

    A flag that names a file is not supported, because that is a file of a node. Raises Refused.
    """
    flags = _Unread({name: [value] for name, value in arguments.items()}, Path())
    settings = _admission(flags)
    if {*(flags.items("authorization-mode") or ("Node", "RBAC"))} != {"Node", "RBAC"}:
        raise Refused("only --authorization-mode=Node,RBAC is supported")
    flags.text("bind-address")  # It is an address inside the node.
    for name in ("service-node-port-range", "event-ttl"):
        if name in flags.flags:
            with _reading(name):
                settings |= _SETTINGS[name](flags)
                ApiServerConfig(stores=(Address("store/1"),), **settings)  # Validates the value.
    _check_rest(flags.flags)
    return settings


def _read_certificates(path: Path) -> bytes:
    """Read the certificates of a PEM file, and drop any private key so that it is not published."""
    certificates = x509.load_pem_x509_certificates(path.read_bytes())
    return b"".join(each.public_bytes(Encoding.PEM) for each in certificates)


def _certificate(flags: _Unread) -> KeyPair:
    directory = flags.path("cert-dir")
    certificate, key = flags.path("tls-cert-file"), flags.path("tls-private-key-file")
    if certificate and key:
        with _reading("tls-cert-file"):
            return KeyPair(certificate.read_bytes(), key.read_bytes())
    if not directory:
        raise Refused("it needs --cert-dir, or --tls-cert-file with --tls-private-key-file")
    with _reading("cert-dir"):
        return KeyPair(*((directory / f"apiserver.{end}").read_bytes() for end in ("crt", "key")))


def _admission(flags: _Unread) -> dict[str, Any]:
    enabled = flags.items("enable-admission-plugins")
    disabled = flags.items("disable-admission-plugins")
    for name in enabled:
        if name in disabled:
            raise Refused(f"the admission plugin {name} is both enabled and disabled")
        if name not in OPTIONAL_PLUGINS | _ALWAYS_ENABLED:
            raise Refused(f"--enable-admission-plugins: {name} is not implemented")
    for name in disabled:
        if name not in OPTIONAL_PLUGINS | _OFF_BY_DEFAULT:
            raise Refused(f"--disable-admission-plugins: {name} cannot be disabled")
    return {"admission_plugins": tuple(enabled), "disabled_admission_plugins": frozenset(disabled)}


def _access(flags: _Unread) -> dict[str, Any]:
    """Read the flags whose absence has an effect too, because a suite can remove envtest's own."""
    if not parse_bool("--allow-privileged", flags.text("allow-privileged", "false")):
        raise Refused("only --allow-privileged=true is supported")
    if {*(modes := flags.items("authorization-mode"))} - {"Node"} != {"RBAC"}:
        raise Refused("only --authorization-mode=RBAC is supported, with or without Node")
    issuers = flags.flags.pop("service-account-issuer", [])
    if not issuers:
        raise Refused("it needs --service-account-issuer")
    bootstrap_tokens = flags.text("enable-bootstrap-token-auth", "false")
    return {
        "authorizes_nodes": "Node" in modes,
        "issuer": issuers[0],
        "api_audiences": tuple(flags.items("api-audiences") or issuers),
        "bootstrap_tokens": parse_bool("--enable-bootstrap-token-auth", bootstrap_tokens),
    }


def _service_range(flags: _Unread) -> dict[str, Any]:
    if "," in (text := flags.text("service-cluster-ip-range")):
        raise ValueError("only one range is supported, of IPv4 or of IPv6")
    return {"service_cidr": str(ipaddress.ip_network(text, strict=False))}


def _node_ports(flags: _Unread) -> dict[str, Any]:
    low, _, high = (text := flags.text("service-node-port-range")).partition("-")
    if not (low.isdecimal() and high.isdecimal()):
        raise ValueError(f"expected a range such as 30000-32767, not {text!r}")
    return {"node_port_range": (int(low), int(high))}


def _signing_key(flags: _Unread) -> dict[str, Any]:
    path = flags.path("service-account-signing-key-file")
    pem = path.read_bytes() if path else b""
    with suppress(ValueError):
        if isinstance(load_key(pem).curve, SECP256R1):
            return {"service_account_key_pem": pem}
    # Tokens are signed with ES256 only. Clients get the key of the control plane from its JWKS.
    return {}


def _static_tokens(flags: _Unread) -> dict[str, Any]:
    path, tokens = flags.path("token-auth-file"), {}
    for number, row in enumerate(csv.reader(path.read_text().splitlines() if path else ()), 1):
        if row and len(row) < 3:
            raise ValueError(f"{path}, line {number}: expected a token, a user and a UID")
        if row:
            tokens[row[0]] = StaticToken(row[1], tuple(row[3].split(",")) if row[3:] else ())
    return {"static_tokens": tokens}


def _token_issuers(flags: _Unread) -> dict[str, Any]:
    path = flags.path("authentication-config")
    return {"token_issuers": load_issuers(path) if path else ()}


def _audit(flags: _Unread) -> dict[str, Any]:
    policy, log = flags.path("audit-policy-file"), flags.path("audit-log-path")
    names = ("maxage", "maxbackup", "maxsize")
    limits: dict[str, Any] = {name: int(flags.text(f"audit-log-{name}", "0")) for name in names}
    flags.text("audit-log-mode")  # Every mode writes the same events.
    if policy is None or log is None:
        return {}
    log = Path("/dev/stdout") if log.name == "-" else log
    return {"audit": AuditFlags(policy_file=policy, log_path=log, **limits).open()}


_SETTINGS: Final[dict[str, Callable[[_Unread], dict[str, Any]]]] = {
    "service-cluster-ip-range": _service_range,
    "service-node-port-range": _node_ports,
    "service-account-signing-key-file": _signing_key,
    "token-auth-file": _static_tokens,
    "authentication-config": _token_issuers,
    "anonymous-auth": lambda flags: {
        "anonymous": parse_bool("--anonymous-auth", flags.text("anonymous-auth"))
    },
    "event-ttl": lambda flags: {"event_ttl_s": go_duration_s(flags.text("event-ttl"))},
    "audit-policy-file": _audit,
    "audit-log-path": _audit,
}
"""For each optional flag, the function that reads it and returns fields of ``ApiServerConfig``."""


def _check_rest(flags: Mapping[str, Sequence[str]]) -> None:
    for name, values in flags.items():
        if name in _FIXED and values[-1] != _FIXED[name]:
            raise Refused(f"only --{name}={_FIXED[name]} is supported")
        if name not in _FIXED and not any(fnmatchcase(name, pattern) for pattern in IGNORED):
            raise Refused(f"--{name} is not supported")
