"""Finding kinds that are not built in, by asking the API server what it serves.

Only custom kinds need it, so nothing is asked until a name is not known; then one question is.
"""

from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from kube_actors.api import Kind, Kinds, discovery

Get = Callable[..., Awaitable[dict[str, Any]]]


def kinds_of(listed: dict[str, Any], known: Kinds) -> Iterator[Kind]:
    """Read an ``APIGroupDiscoveryList``: the kinds of group versions that are not ``known``."""
    builtin = {(group.name, version) for group in known.groups() for version in group.versions}
    for group in listed.get("items") or ():
        name = group["metadata"].get("name", "")
        for each in group.get("versions") or ():
            if (name, each["version"]) not in builtin:
                for resource in each.get("resources") or ():
                    yield _kind(name, each["version"], resource)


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


async def discover(get: Get, known: Kinds) -> Kinds:
    """Give the built-in kinds of ``known`` and every kind that is served besides."""
    builtin = Kinds(kind for kind in known.all() if kind.definition is None)
    listed = await get("/apis", accept=discovery.AGGREGATED_MEDIA_TYPE)
    stale = (
        f"{group['metadata'].get('name', '')}/{each['version']}"
        for group in listed.get("items") or ()
        for each in group.get("versions") or ()
        if each.get("freshness") == "Stale"
    )
    return Kinds(builtin.with_kinds(kinds_of(listed, builtin)).all(), stale=stale)
