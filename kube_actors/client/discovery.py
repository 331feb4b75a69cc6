"""API discovery client: finds the kinds that a server serves.

Discovery runs only when a name is unknown. It takes one request with aggregated discovery
(Kubernetes 1.30), and otherwise one per group version.
"""

from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from kube_actors.api import OLDEST_RELEASE, Kind, Kinds, StatusError, discovery
from kube_actors.client.errors import NoResponse

Get = Callable[..., Awaitable[dict[str, Any]]]


def _resources(listed: dict[str, Any]) -> Iterator[tuple[str, str, dict[str, Any]]]:
    """Yield the group, version and entry of each resource in an ``APIGroupDiscoveryList``."""
    for group in listed.get("items") or ():
        for each in group.get("versions") or ():
            for resource in each.get("resources") or ():
                yield group["metadata"].get("name", ""), each["version"], resource


def kinds_of(listed: dict[str, Any], known: Kinds) -> Iterator[Kind]:
    """Yield the kinds in an ``APIGroupDiscoveryList``, skipping those already in ``known``."""
    for group, version, resource in _resources(listed):
        # A resource that only has subresources has no kind.
        has_kind = (resource.get("responseKind") or {}).get("kind")
        if has_kind and not known.by_resource(group, version, resource["resource"]):
            yield _kind(group, version, resource)


def _kind(group: str, version: str, resource: dict[str, Any]) -> Kind:
    kind = resource["responseKind"]["kind"]
    return Kind(
        group=group,
        version=version,
        kind=kind,
        plural=resource["resource"],
        singular=resource.get("singularResource") or kind.lower(),
        short_names=tuple(resource.get("shortNames") or ()),
        categories=tuple(resource.get("categories") or ()),
        namespaced=resource.get("scope") == "Namespaced",
        verbs=tuple(resource.get("verbs") or ()),
        subresources=tuple(each["subresource"] for each in resource.get("subresources") or ()),
        definition={},
    )


async def _aggregate(get: Get, groups: list[dict[str, Any]]) -> dict[str, Any]:
    """Build an ``APIGroupDiscoveryList`` from the documents of each group version."""
    items = []
    for group in groups:
        for each in group.get("versions") or ():
            version = {"version": each["version"]}
            try:
                listed = (await get(f"/apis/{each['groupVersion']}")).get("resources") or []
            except NoResponse:
                raise
            except StatusError:
                # As in client-go, an aggregated server that is down hides only its own kinds.
                listed, version["freshness"] = [], "Stale"
            version["resources"] = [_resource(r, listed) for r in listed if "/" not in r["name"]]
            items.append({"metadata": {"name": group["name"]}, "versions": [version]})
    return {"items": items}


def _resource(resource: dict[str, Any], siblings: list[dict[str, Any]]) -> dict[str, Any]:
    paths = (each["name"].partition("/") for each in siblings)
    below = [name for parent, _, name in paths if name and parent == resource["name"]]
    return resource | {
        "resource": resource["name"],
        "responseKind": {"kind": resource["kind"]},
        "singularResource": resource.get("singularName"),
        "scope": "Namespaced" if resource.get("namespaced") else "Cluster",
        "subresources": [{"subresource": name} for name in below],
    }


async def discover(get: Get, known: Kinds) -> Kinds:
    """Run API discovery, and return all kinds that the API server serves.

    ``get`` is a function that fetches an API path. The built-in kinds are copied from ``known``.
    """
    listed = await get("/apis", accept=f"{discovery.AGGREGATED_MEDIA_TYPE},application/json")
    if "groups" in listed:
        listed = await _aggregate(get, listed["groups"] or [])
    stale = [
        f"{group['metadata'].get('name', '')}/{each['version']}"
        for group in listed.get("items") or ()
        for each in group.get("versions") or ()
        if each.get("freshness") == "Stale"
    ]
    served = {(group, version, each["resource"]) for group, version, each in _resources(listed)}

    def is_served(kind: Kind) -> bool:
        """Only the kinds that an older Kubernetes lacks need to be listed."""
        name = kind.group, kind.version, kind.plural
        return name in served or OLDEST_RELEASE.kinds.by_resource(*name) is not None

    builtin = Kinds(kind for kind in known.all() if kind.definition is None and is_served(kind))
    return Kinds(builtin.with_kinds(kinds_of(listed, builtin)).all(), stale=stale)
