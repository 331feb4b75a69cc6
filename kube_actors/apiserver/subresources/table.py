"""The routing table from subresource and verb to handler."""

from kube_actors.api import Kind
from kube_actors.apiserver.call import Handler
from kube_actors.apiserver.subresources import (
    binding,
    eviction,
    logs,
    proxy,
    scale,
    sessions,
    token,
)
from kube_actors.apiserver.verbs.updates import update

_HANDLERS: dict[tuple[str, str], Handler] = {
    ("attach", "create"): sessions.attach,
    ("attach", "get"): sessions.attach,
    ("binding", "create"): binding.bind,
    ("eviction", "create"): eviction.evict,
    ("exec", "create"): sessions.execute,
    ("exec", "get"): sessions.execute,
    ("finalize", "update"): update,
    ("log", "get"): logs.read_log,
    ("portforward", "create"): sessions.forward,
    ("portforward", "get"): sessions.forward,
    ("scale", "get"): scale.get_scale,
    ("scale", "update"): scale.update_scale,
    ("scale", "patch"): scale.patch_scale,
    ("token", "create"): token.request_token,
}


def find_subresource(kind: Kind, name: str, verb: str) -> Handler | None:
    """Return the handler for ``verb`` on the subresource ``name``, or None if there is none."""
    if name == "proxy":
        # The proxy handles every method; the rest of the URL is the backend's path.
        return proxy.proxy
    return _HANDLERS.get((name, verb))
