"""Parse a method and a path into verb, kind and object (RequestInfo). Pure."""

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Kinds, errors

_VERBS_ONE = {"GET": "get", "PUT": "update", "PATCH": "patch", "DELETE": "delete", "POST": "create"}
_VERBS_MANY = {"GET": "list", "POST": "create", "DELETE": "deletecollection"}
_NON_RESOURCE_VERBS = {
    "GET": "get",
    "HEAD": "head",
    "POST": "post",
    "PUT": "put",
    "PATCH": "patch",
    "DELETE": "delete",
    "OPTIONS": "options",
}
VERBS = frozenset(
    ("watch", *_VERBS_ONE.values(), *_VERBS_MANY.values(), *_NON_RESOURCE_VERBS.values())
)
"""All verbs that a known HTTP method can map to."""
_LONG_RUNNING = frozenset(("log", "proxy", "exec", "attach", "portforward"))


@frozen
class Target:
    """A parsed request. A non-resource URL has no ``kind``; ``verb`` is its lower-case method.

    ``group`` and ``resource`` are set even if the resource is not served. The path after ``proxy``
    is not part of ``subresource``.
    """

    verb: str
    path: str
    kind: Kind | None = None
    group: str = ""
    version: str = ""
    resource: str = ""
    namespace: str = ""
    name: str = ""
    subresource: str = ""

    @property
    def is_resource(self) -> bool:
        """True for a resource request, false for a non-resource URL."""
        return bool(self.resource)

    @property
    def is_long_running(self) -> bool:
        """True if the response may stream for as long as the client stays connected."""
        return self.verb == "watch" or self.subresource in _LONG_RUNNING


def parse_target(kinds: Kinds, method: str, path: str, *, watching: bool = False) -> Target:
    """Parse a method and path. Never raises: an unserved resource gets ``kind`` None."""
    parts = path.strip("/").split("/")
    if parts[0] == "api" and len(parts) > 2:
        group, version, rest = "", parts[1], parts[2:]
    elif parts[0] == "apis" and len(parts) > 3:
        group, version, rest = parts[1], parts[2], parts[3:]
    else:
        return Target(_NON_RESOURCE_VERBS.get(method, method.lower()), path)
    # Deprecated since 1.11, and how Ruby's kubeclient and older JavaScript clients watch.
    if by_path := method == "GET" and rest[0] == "watch" and len(rest) > 1:
        watching, rest = True, rest[1:]
    namespace = ""
    if rest[0] == "namespaces" and len(rest) > 2 and rest[2] not in ("status", "finalize"):
        namespace, rest = rest[1], rest[2:]
    resource, inside = rest[0], bool(namespace)
    name = rest[1] if len(rest) > 1 else ""
    subresource, below = rest[2] if len(rest) > 2 else "", len(rest) > 3
    if resource == "namespaces" and name and not group:
        # Kubernetes authorizes requests for a namespace object inside that namespace.
        namespace = name
    if method == "HEAD":
        method = "GET"
    verb = (_VERBS_ONE if name else _VERBS_MANY).get(method, "")
    if not verb:
        verb = method.lower()
    if watching and verb in ("list", "get") and not subresource:
        verb = "watch"
    kind = kinds.by_resource(group, version, resource)
    if kind is not None and not kind.namespaced and inside:
        # Otherwise a namespaced permission would reach a cluster-scoped resource.
        kind = None
    if (by_path and subresource) or (below and subresource != "proxy"):
        kind = None
    if path.startswith(("//", "/apis//")):
        # As in Kubernetes: authorized as if the extra slash were absent, but not served.
        kind = None
    return Target(verb, path, kind, group, version, resource, namespace, name, subresource)


def check_served(target: Target, method: str) -> Kind:
    """Return the target's kind; raises ``StatusError`` 400, 404 or 405 if it is not served."""
    kind = target.kind
    if kind is None:
        raise errors.no_such_path()
    has_empty_namespace = (
        kind.namespaced and not target.namespace and "/namespaces//" in target.path
    )
    if has_empty_namespace and (target.name or method not in ("GET", "HEAD")):
        # An empty namespace means all namespaces in a list; in a delete it suggests an unset
        # variable.
        raise errors.bad_request("Namespace parameter required.")
    if target.subresource:
        sub = kind.subresource(target.subresource)
        if sub is None:
            raise errors.no_such_path()
        if not target.name:
            raise errors.bad_request("name must be provided")
        # A proxy passes OPTIONS on, though discovery has no verb for it.
        if target.verb not in sub.verbs and (sub.name, method) != ("proxy", "OPTIONS"):
            raise errors.method_not_allowed()
        return kind
    if target.verb not in kind.verbs or (target.name and target.verb == "create"):
        raise errors.method_not_allowed()
    if method == "PATCH" and not target.name:
        raise errors.method_not_allowed()
    writes = target.verb in ("create", "deletecollection")
    if kind.namespaced and not target.namespace and (target.name or writes):
        if not target.name and target.verb == "create" and kind.verbs == ("create",):
            return kind
        raise errors.method_not_allowed() if not target.name else errors.no_such_path()
    return kind
