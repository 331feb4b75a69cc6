"""Converts a pod's volume sources to file contents. Pure.

``contents`` turns configMap, secret, downwardAPI and projected volumes into a flat mapping of
relative paths to bytes and mode; emptyDir and hostPath are directories, and nothing is written into
them. A reference that is missing and not optional raises MissingReference, a path that leaves the
volume raises ValueError. Writing the files, atomically, is the work of ``files``.
"""

import ssl
from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Any

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, containers_of
from kube_actors.api.selectors import from_label_selector
from kube_actors.api.validation import anchors_of
from kube_actors.node.env import (
    MissingReference,
    Reference,
    Sources,
    data_of,
    field_value,
    resource_value,
)

DEFAULT_MODE = 0o644
_FILE_SOURCES = ("configMap", "secret", "downwardAPI", "projected")


@frozen
class File:
    """A volume file's content, mode and owner; the owner never changes, so it is not compared."""

    data: bytes = field(repr=False)
    mode: int
    owner: int | None = field(default=None, eq=False)


@frozen
class Token:
    """A service account token that a projected volume asks for."""

    path: str
    audience: str
    expiration_s: int


@frozen
class KeyAndChain:
    """The private key and the certificate chain of a ``podCertificate`` source, as PEM."""

    key: bytes = field(repr=False)
    chain: bytes = field(repr=False)


def has_files(volume: dict[str, Any]) -> bool:
    """Check whether the volume's content comes from the API, and may change while mounted."""
    return any(volume.get(key) is not None for key in _FILE_SOURCES)


def is_supported(volume: dict[str, Any]) -> bool:
    """Check whether a volume is an emptyDir, a hostPath, or one whose files come from the API.

    The result is False for PersistentVolumeClaims, CSI volumes and other drivers.
    """
    return has_files(volume) or "emptyDir" in volume or "hostPath" in volume


def references(volume: dict[str, Any]) -> list[Reference]:
    """Return the ConfigMaps and Secrets that a volume refers to."""
    found: dict[Reference, None] = {}
    for source in _sources(volume):
        if source.get("configMap") is not None:
            found[Reference("ConfigMap", source["configMap"].get("name", ""))] = None
        if source.get("secret") is not None:
            secret = source["secret"]
            found[Reference("Secret", secret.get("secretName") or secret.get("name", ""))] = None
    return list(found)


def has_bundles(volume: dict[str, Any]) -> bool:
    """Check whether the volume projects a ClusterTrustBundle."""
    return any("clusterTrustBundle" in source for source in _sources(volume))


def certificates(volume: dict[str, Any]) -> dict[int, Object]:
    """Return the volume's ``podCertificate`` sources, by their index among its sources."""
    sources = enumerate(_sources(volume))
    return {index: each["podCertificate"] for index, each in sources if "podCertificate" in each}


def tokens(volume: dict[str, Any]) -> list[Token]:
    """Return the service account tokens that the volume projects; the default lifetime is 1 h."""
    return [
        Token(
            source["serviceAccountToken"]["path"],
            source["serviceAccountToken"].get("audience") or "",
            int(source["serviceAccountToken"].get("expirationSeconds") or 3600),
        )
        for source in _sources(volume)
        if source.get("serviceAccountToken")
    ]


def _sources(volume: dict[str, Any]) -> list[dict[str, Any]]:
    if volume.get("projected") is not None:
        return list(volume["projected"].get("sources") or ())
    return [volume]


def contents(
    pod: Object,
    volume: dict[str, Any],
    sources: Sources,
    issued: Mapping[Token, str] | None = None,
    certified: Mapping[int, KeyAndChain] | None = None,
) -> dict[str, File]:
    """Return the files of a configMap, secret, downwardAPI or projected volume, by relative path.

    ``issued`` holds the service account tokens that were obtained for a projected volume, and
    ``certified`` what was obtained for its ``certificates``.
    """
    projected = volume.get("projected")
    files: dict[str, File] = {}
    for source in _sources(volume):
        mode = None
        if projected is not None:
            mode = projected.get("defaultMode")
        files.update(_of_source(pod, source, sources, mode))
    for token in tokens(volume):
        if issued is not None and token in issued:
            files[token.path] = _credential_file(
                pod, issued[token].encode(), (projected or {}).get("defaultMode")
            )
    for index, pair in (certified or {}).items():
        source, mode = certificates(volume)[index], (projected or {}).get("defaultMode")
        for key, data in (
            ("credentialBundlePath", pair.key + pair.chain),
            ("keyPath", pair.key),
            ("certificateChainPath", pair.chain),
        ):
            if source.get(key):
                files[source[key]] = _credential_file(pod, data, mode)
    return _with_validated_paths(files, volume.get("name", ""))


def _credential_file(pod: Object, data: bytes, mode: int | None) -> File:
    """Build a token, key or certificate file, with mode 0600 if its readers are known.

    They are known if all containers have the same ``runAsUser``, or if the pod has an ``fsGroup``
    (whose read permission is added later).
    """
    context = pod["spec"].get("securityContext") or {}
    users = {
        (each.get("securityContext") or {}).get("runAsUser", context.get("runAsUser"))
        for each in containers_of(pod["spec"])
    }
    owner = users.pop() if len(users) == 1 else None
    known = owner is not None or context.get("fsGroup") is not None
    return File(data, 0o600 if known else _first(mode, DEFAULT_MODE), owner)


def _with_validated_paths(files: Mapping[str, File], volume: str) -> dict[str, File]:
    """Normalize and validate file paths; the last duplicate wins. Raises ValueError."""
    placed: dict[str, File] = {}
    for path, file in files.items():
        pure = PurePosixPath(path)
        # Names that start with ".." are reserved for ``..data`` and the generation directories.
        if pure.is_absolute() or ".." in pure.parts or not path.strip("./") or path[:2] == "..":
            raise ValueError(f"invalid path {path!r} in volume {volume}")
        placed[str(pure)] = file
    for path in placed:
        for above in PurePosixPath(path).parents:
            if str(above) in placed:
                raise ValueError(
                    f"path {str(above)!r} in volume {volume} is a file and a directory"
                )
    return placed


def _first(*modes: int | None) -> int:
    """Return the first mode that is not None; 0 is a valid mode."""
    return next(mode for mode in modes if mode is not None)


def _of_source(
    pod: Object, source: dict[str, Any], sources: Sources, mode: int | None
) -> dict[str, File]:
    for key, kind in (("configMap", "ConfigMap"), ("secret", "Secret")):
        if source.get(key) is not None:
            return _of_object(source[key], kind, sources, mode)
    if source.get("downwardAPI") is not None:
        return _downward_api_files(pod, source["downwardAPI"], sources, mode)
    if (trusted := source.get("clusterTrustBundle")) is not None:
        return {trusted["path"]: _credential_file(pod, _trust_anchors_pem(trusted, sources), mode)}
    return {}


def _trust_anchors_pem(source: dict[str, Any], sources: Sources) -> bytes:
    """Return the distinct certificates of the selected ClusterTrustBundles, as PEM."""
    selector = from_label_selector(source.get("labelSelector"))
    selected = [
        bundle
        for bundle in sources.bundles
        if bundle["metadata"]["name"] == source.get("name")
        or (
            bundle["spec"].get("signerName", "") == source.get("signerName")
            and selector.matches(bundle["metadata"].get("labels") or {})
        )
    ]
    if not selected and not source.get("optional"):
        raise MissingReference(
            f'clustertrustbundle "{source["name"]}" not found'
            if "name" in source
            else "combination of signerName and labelSelector matched zero ClusterTrustBundles"
        )
    anchors = {anchor for bundle in selected for anchor in anchors_of(bundle)}
    return "".join(map(ssl.DER_cert_to_PEM_cert, sorted(anchors))).encode()


def _of_object(
    source: dict[str, Any], kind: str, sources: Sources, mode: int | None
) -> dict[str, File]:
    name = source.get("secretName") or source.get("name", "")
    obj = sources.objects.get(Reference(kind, name))
    if obj is None:
        if source.get("optional"):
            return {}
        raise MissingReference(f'{kind.lower()} "{name}" not found')
    data = data_of(kind, obj)
    default = _first(mode, source.get("defaultMode"), DEFAULT_MODE)
    if not source.get("items"):
        return {key: File(value, default) for key, value in sorted(data.items())}
    files: dict[str, File] = {}
    for item in source["items"]:
        if item["key"] in data:
            files[item["path"]] = File(data[item["key"]], _first(item.get("mode"), default))
        elif not source.get("optional"):
            raise MissingReference(f"references non-existent {kind.lower()} key: {item['key']}")
    return files


def _downward_api_files(
    pod: Object, source: dict[str, Any], sources: Sources, mode: int | None
) -> dict[str, File]:
    default = _first(mode, source.get("defaultMode"), DEFAULT_MODE)
    files: dict[str, File] = {}
    for item in source.get("items") or ():
        if item.get("fieldRef"):
            path = item["fieldRef"]["fieldPath"]
            try:
                text = field_value(pod, path, pod_ip=sources.pod_ip, host_ip=sources.host_ip)
            except KeyError:
                raise MissingReference(f"failed to resolve fieldRef {path}") from None
        else:
            reference = item["resourceFieldRef"]
            text = resource_value(pod, {}, reference, sources.allocatable)
        files[item["path"]] = File(text.encode(), _first(item.get("mode"), default))
    return files
