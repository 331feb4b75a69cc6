"""API discovery documents: the served groups, versions and resources.

Both formats are here: the legacy one with a document per group version, and aggregated discovery
(``apidiscovery.k8s.io/v2``), which kubectl requests first. See
https://kubernetes.io/docs/concepts/overview/kubernetes-api/#discovery-api.
"""

import base64
import hashlib
from collections.abc import Collection
from typing import Any

from kube_actors.api.kinds import Group, Kind, Kinds, Subresource

AGGREGATED_MEDIA_TYPE = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
Document = dict[str, Any]


def api_versions(server_address: str = "") -> Document:
    """Return the body of ``/api``; ``server_address`` is ``host:port``."""
    address = {"clientCIDR": "0.0.0.0/0", "serverAddress": server_address}
    return {
        "kind": "APIVersions",
        "versions": ["v1"],
        "serverAddressByClientCIDRs": [address],
    }


def api_group_list(kinds: Kinds) -> Document:
    """Return the body of ``/apis``."""
    groups = [_group(group) for group in kinds.groups() if group.name]
    return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}


def api_group(kinds: Kinds, name: str) -> Document | None:
    """Return the body of ``/apis/<group>``, None if there is no such group."""
    for group in kinds.groups():
        if name and group.name == name:
            return {"kind": "APIGroup", "apiVersion": "v1", **_group(group)}
    return None


def _group(group: Group) -> Document:
    versions = [
        {"groupVersion": group.api_version(version), "version": version}
        for version in group.versions
    ]
    return {"name": group.name, "versions": versions, "preferredVersion": versions[0]}


def api_resource_list(kinds: Kinds, group: str, version: str) -> Document | None:
    """Return the body of ``/api/v1`` or ``/apis/<group>/<version>``, None if not served."""
    members = kinds.in_group_version(group, version)
    if not members and not any(e.name == group and version in e.versions for e in kinds.groups()):
        return None
    resources: list[Document] = []
    for kind in members:
        resources.append(_resource(kind))
        resources += [_subresource(kind, each) for each in _subresources(kind)]
    return {
        "kind": "APIResourceList",
        "apiVersion": "v1",
        "groupVersion": f"{group}/{version}".lstrip("/"),
        "resources": resources,
    }


def _subresources(kind: Kind) -> list[Subresource]:
    found = (kind.subresource(name) for name in sorted(kind.subresources))
    return [each for each in found if each is not None]


def _named(kind: Kind) -> Document:
    names: Document = {}
    if kind.short_names:
        names["shortNames"] = list(kind.short_names)
    if kind.categories:
        names["categories"] = list(kind.categories)
    return names


def _resource(kind: Kind) -> Document:
    return {
        "name": kind.plural,
        "singularName": kind.singular,
        "namespaced": kind.namespaced,
        "kind": kind.kind,
        "verbs": list(kind.offered_verbs),
        **_named(kind),
        **_stored_as(kind),
    }


def _stored_as(kind: Kind) -> Document:
    """Return the ``storageVersionHash`` field of a stored kind; storage migrators watch it."""
    if "watch" not in kind.verbs or (kind.definition is not None and kind.custom is None):
        return {}
    group, _, version = (kind.storage or kind.api_version).rpartition("/")
    digest = hashlib.sha256(f"{group}/{version}/{kind.kind}".encode()).digest()
    return {"storageVersionHash": base64.b64encode(digest[:8]).decode()}


def _subresource(kind: Kind, sub: Subresource) -> Document:
    foreign = (sub.group, sub.version) != (kind.group, kind.version)
    where = {"group": sub.group, "version": sub.version} if foreign else {}
    return {
        "name": f"{kind.plural}/{sub.name}",
        "singularName": "",
        "namespaced": kind.namespaced,
        **where,
        "kind": sub.kind,
        "verbs": list(sub.verbs),
    }


def aggregated(
    kinds: Kinds, *, core: bool, stale: Collection[tuple[str, str]] = frozenset()
) -> Document:
    """Return the aggregated discovery document of ``/api`` if ``core`` is true, else of ``/apis``.

    ``stale`` holds the group versions of unavailable API servers, whose resources may be outdated
    or missing.
    """
    found = {group.name: list(group.versions) for group in kinds.groups()}
    for name, version in stale:
        versions = found.setdefault(name, [])
        if version not in versions:
            versions.append(version)
    return {
        "kind": "APIGroupDiscoveryList",
        "apiVersion": "apidiscovery.k8s.io/v2",
        "metadata": {},
        "items": [
            {
                "metadata": {"name": name} if name else {},
                "versions": [
                    _version_discovery(kinds, name, version, (name, version) in stale)
                    for version in versions
                ],
            }
            for name, versions in found.items()
            if bool(name) != core
        ],
    }


def _version_discovery(kinds: Kinds, group: str, version: str, stale: bool) -> Document:
    return {
        "version": version,
        "resources": [_resource_discovery(kind) for kind in kinds.in_group_version(group, version)],
        "freshness": "Stale" if stale else "Current",
    }


def _resource_discovery(kind: Kind) -> Document:
    found: Document = {
        "resource": kind.plural,
        "responseKind": {"group": kind.group, "version": kind.version, "kind": kind.kind},
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "singularResource": kind.singular,
        "verbs": list(kind.offered_verbs),
        **_named(kind),
    }
    subresources = [
        {
            "subresource": sub.name,
            "responseKind": {"group": sub.group, "version": sub.version, "kind": sub.kind},
            "verbs": list(sub.verbs),
        }
        for sub in _subresources(kind)
    ]
    return {**found, "subresources": subresources} if subresources else found


def paths(kinds: Kinds) -> list[str]:
    """Return the URL paths of all API groups and versions, for the index served at ``/``."""
    found = ["/api", "/api/v1", "/apis"]
    for group in kinds.groups():
        if group.name:
            found.append(f"/apis/{group.name}")
            found += [f"/apis/{group.name}/{version}" for version in group.versions]
    return found
