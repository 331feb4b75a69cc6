"""URL paths of API resources and objects."""

from kube_actors.api import Kind


def path_of(kind: Kind, namespace: str | None = None, name: str = "", subresource: str = "") -> str:
    """Return the URL path of a resource's collection, or of the object ``name`` in it.

    Without a namespace, the path covers all namespaces.
    """
    parts = [kind.root_path]
    if namespace and kind.namespaced:
        parts.append(f"namespaces/{namespace}")
    parts.append(kind.plural)
    if name:
        parts.append(name)
    if subresource:
        parts.append(subresource)
    return "/".join(parts)


def object_path(kind: Kind, namespace: str | None, name: str, subresource: str = "") -> str:
    """Return the path of one object; raises ValueError for an invalid name.

    An empty name would address the whole collection, and a delete would remove all of it.
    """
    if not name:
        raise ValueError(f"resource name may not be empty: name one of the {kind.plural}")
    if "/" in name:
        raise ValueError(f"invalid resource name {name!r}: [may not contain '/']")
    return path_of(kind, namespace, name, subresource)
