"""Adding a cluster to a kubeconfig's data, and removing it again: pure functions.

As with kind, the new context becomes the current one, and all other entries and fields stay. Our
clusters all have one name, so an entry gets a number unless it can replace a stopped cluster's.
"""

import base64
from collections.abc import Callable, Iterator
from itertools import count
from typing import Any

from kube_actors.cluster.keys import is_own_certificate

Config = dict[str, Any]

_NAME = "kube-actors"
_LISTS = ("clusters", "users", "contexts")
_AUTHORITY = "certificate-authority-data"
_CURRENT = "current-context"


def with_free_names(new: Config, old: Config, is_stopped: Callable[[str], bool]) -> Config:
    """Rename a cluster's entries so that, in ``old``, they replace only outdated ones of ours.

    Names that a caller has chosen stay. ``is_stopped`` is given a server's URL.
    """
    clusters, users, contexts = (_entries(new, key) for key in _LISTS)
    if list(clusters) != [_NAME] or list(contexts) != [_NAME] or len(users) != 1:
        return new
    ((user, credentials),) = users.items()
    name = _cluster_name(clusters[_NAME], old, is_stopped)
    user = _user_name(user, name, old)
    return new | {
        "clusters": [{"name": name, "cluster": clusters[_NAME]}],
        "users": [{"name": user, "user": credentials}],
        "contexts": [{"name": name, "context": contexts[_NAME] | {"cluster": name, "user": user}}],
        _CURRENT: name,
    }


def merged(old: Config, new: Config) -> Config:
    """Add the entries of ``new``, in place of those with the same names.

    Raises ValueError if that would change the credentials for another cluster.
    """
    users = _entries(old, "users")
    for name, context in _entries(old, "contexts").items():
        user = context.get("user", "")
        changes = user in users and _entries(new, "users").get(user, users[user]) != users[user]
        if changes and context.get("cluster") not in _entries(new, "clusters"):
            raise ValueError(f"its context {name!r} needs the user {user!r}; use another name")
    result = new | old | ({_CURRENT: new[_CURRENT]} if new.get(_CURRENT) else {})
    for key in filter(new.get, _LISTS):
        result[key] = [*new[key], *_others(old, new, key)]
    return result


def without(config: Config, added: Config, current: str = "") -> Config:
    """Remove the entries of ``added``, but for those that someone else has changed or uses.

    A file with no other cluster stays as it is. If the current context goes, ``current`` takes its
    place, provided that it exists.
    """
    result = dict(config)
    ((name, cluster),) = _entries(added, "clusters").items()
    if _entries(config, "clusters").get(name) != cluster or not _others(config, added, "clusters"):
        return result
    if _entries(config, "contexts").get(name, {}).get("cluster") == name:
        result["contexts"] = _others(config, added, "contexts")
        if config.get(_CURRENT) == name:
            result[_CURRENT] = current if current in _entries(result, "contexts") else ""
    for noun, key in (("cluster", "clusters"), ("user", "users")):
        used = {context.get(noun) for context in _entries(result, "contexts").values()}
        unused = [entry for entry in added[key] if entry["name"] not in used]
        result[key] = [entry for entry in config.get(key) or () if entry not in unused]
    return result


def is_in_use(config: Config, is_stopped: Callable[[str], bool]) -> bool:
    """Check whether the current context is that of a running cluster of ours."""
    current = config.get(_CURRENT) or ""
    server = _entries(config, "clusters").get(current, {}).get("server") or ""
    return current.startswith(_NAME) and bool(server) and not is_stopped(server)


def _cluster_name(cluster: Config, old: Config, is_stopped: Callable[[str], bool]) -> str:
    clusters, contexts = _entries(old, "clusters"), _entries(old, "contexts")

    def is_free(name: str) -> bool:
        if name not in clusters:
            return name not in contexts
        if name in contexts and contexts[name].get("cluster") != name:
            return False
        server, authority = (clusters[name].get(key) or "" for key in ("server", _AUTHORITY))
        # A context of the user's must not come to mean another cluster.
        is_shared = any(
            key != name and each.get("cluster") == name for key, each in contexts.items()
        )
        is_same = authority == cluster.get(_AUTHORITY, "")
        is_ours = is_same or (not is_shared and _is_own_authority(authority))
        return is_ours and (server == cluster.get("server") or is_stopped(server))

    present = (name for name in clusters if name.startswith(_NAME) and clusters[name] == cluster)
    return next(filter(is_free, present), "") or next(filter(is_free, _numbered(_NAME)))


def _user_name(user: str, cluster: str, old: Config) -> str:
    contexts = _entries(old, "contexts")
    foreign = {each.get("user") for each in contexts.values() if each.get("cluster") != cluster}
    earlier = contexts.get(cluster, {}).get("user") or ""
    if earlier not in foreign and (earlier == user or earlier.startswith(f"{cluster}-{user}")):
        return earlier
    taken = {*foreign, *_entries(old, "users")}
    if user not in taken and _entries(old, "clusters").keys() <= {cluster}:
        return user
    return next(name for name in _numbered(f"{cluster}-{user}") if name not in taken)


def _is_own_authority(encoded: str) -> bool:
    try:
        return is_own_certificate(base64.b64decode(encoded))
    except ValueError:
        return False


def _numbered(name: str) -> Iterator[str]:
    return (f"{name}-{number}" if number > 1 else name for number in count(1))


def _entries(config: Config, key: str) -> dict[str, Config]:
    entries = filter(None, config.get(key) or ())
    return {entry.get("name") or "": entry.get(key.removesuffix("s")) or {} for entry in entries}


def _others(config: Config, ours: Config, key: str) -> list[Config]:
    names = _entries(ours, key)
    return [entry for entry in config.get(key) or () if (entry or {}).get("name") not in names]
