"""Adding a cluster to a kubeconfig's data, and removing it again: pure functions.

As with kind, the new context becomes the current one, and all other entries and fields stay. Our
clusters all have one name, so an entry gets a number unless it can replace a stopped cluster's.

Clients merge the files of ``$KUBECONFIG`` by name, and the first file's entry wins. So our entries
get names that begin with ``kube-actors``, and avoid the names that other files are known to use.

A context's name counts as taken if this file, or a file that ``$KUBECONFIG`` lists with it, uses
the name. A stopped cluster that gave up its name gets its entries back when the new cluster removes
its own, unless the process is killed. If the new cluster persists in a data directory, the stopped
cluster's entries are replaced, or get a number if the user has added settings to them.

The user is named ``admin`` in the temporary files of ``run`` and pytest. It is also ``admin`` in
the default file of ``up`` and ``master``, and in a file that already has our ``admin``, unless
``~/.kube/config`` or a file of ``$KUBECONFIG`` has that name too. In any other file that has no
other cluster, ``admin`` is an alias: a copy of the user, to which no context of ours refers.
"""

import base64
from collections.abc import Callable, Iterator
from itertools import count
from typing import Any

from attrs import frozen

from kube_actors.cluster.keys import is_own_certificate

Config = dict[str, Any]

STOPPED = "kube-actors-stopped"
"""The current context after a cluster's removal. No such context exists, so every client fails.

An empty current context would let the next file of ``$KUBECONFIG`` choose a cluster.
"""

_NAME = "kube-actors"
_ADMIN = "admin"
_LISTS = ("clusters", "users", "contexts")
_AUTHORITY = "certificate-authority-data"
_CURRENT = "current-context"
_OUR_FIELDS = {
    "clusters": {"server", _AUTHORITY},
    "users": {"token", "client-certificate-data", "client-key-data"}
    | {"client-certificate", "client-key"},  # kubectl rejects a file beside its data.
    "contexts": {"cluster", "user"},
}
"""The fields that a start writes anew. All other fields of our entries are the user's settings."""


@frozen
class NamesElsewhere:
    """The names that other kubeconfig files use. ``clusters`` includes the names of contexts."""

    clusters: frozenset[str]
    users: frozenset[str]


def with_free_names(
    new: Config,
    old: Config,
    is_stopped: Callable[[str], bool],
    elsewhere: NamesElsewhere,
    prefers_admin: bool,
) -> Config:
    """Rename a cluster's entries so that, in ``old``, they replace only outdated entries of ours.

    Names that a caller has chosen stay. ``is_stopped`` is given a server's URL. The user is called
    ``admin`` only if ``old`` already calls it so, or with ``prefers_admin``.
    """
    clusters, users, contexts = (_entries(new, key) for key in _LISTS)
    if list(clusters) != [_NAME] or list(contexts) != [_NAME] or len(users) != 1:
        return new
    ((user, credentials),) = users.items()
    name = _cluster_name(clusters[_NAME], old, is_stopped, elsewhere.clusters)
    user = _user_name(user, name, old, elsewhere.users, prefers_admin)
    return new | {
        "clusters": [{"name": name, "cluster": clusters[_NAME]}],
        "users": [{"name": user, "user": credentials}],
        "contexts": [{"name": name, "context": contexts[_NAME] | {"cluster": name, "user": user}}],
        _CURRENT: name,
    }


def with_alias(new: Config, old: Config, is_used_elsewhere: Callable[[str], bool]) -> Config:
    """Copy our user to the name ``admin``, for ``kubectl --user admin``, if that hides no user."""
    users, clusters = _entries(new, "users"), _entries(new, "clusters").keys()
    if list(users) != [f"{_NAME}-{_ADMIN}"]:
        return new
    is_free = _ADMIN not in _entries(old, "users") and _entries(old, "clusters").keys() <= clusters
    contexts = _entries(old, "contexts").values()
    foreign = {each.get("user") for each in contexts if each.get("cluster") not in clusters}
    if not (is_free or _has_alias(old, new)) or _ADMIN in foreign or is_used_elsewhere(_ADMIN):
        return new
    (credentials,) = users.values()
    return new | {"users": [*new["users"], {"name": _ADMIN, "user": dict(credentials)}]}


def without_outdated_alias(config: Config, old: Config, added: Config) -> Config:
    """Remove the alias ``admin`` unless ``added`` renews it, or a context uses it."""
    is_needed = _ADMIN in {*_entries(added, "users"), *_context_users(config)}
    return _without_admin(config) if _has_alias(old, added) and not is_needed else config


def is_listed(config: Config, new: Config) -> bool:
    """Check whether ``config`` has the cluster of ``new``: the same name and authority."""
    clusters = _entries(config, "clusters")
    return any(
        cluster.get(_AUTHORITY) and clusters.get(name, {}).get(_AUTHORITY) == cluster[_AUTHORITY]
        for name, cluster in _entries(new, "clusters").items()
    )


def with_settings(new: Config, old: Config) -> Config:
    """Copy the user's settings from the entries of ``old`` to those with their names in ``new``."""
    result = dict(new)
    for key in _LISTS:
        result[key] = [
            {"name": name, key.removesuffix("s"): _settings(old, key, name) | fields}
            for name, fields in _entries(new, key).items()
        ]
    return result


def has_settings(config: Config) -> bool:
    """Check whether any entry has a field that we did not write."""
    return any(_settings(config, key, name) for key in _LISTS for name in _entries(config, key))


def displaced(old: Config, new: Config) -> Config:
    """Return the entries of another cluster that ``new`` replaces in ``old``; empty if none."""
    found = {
        key: [entry for entry in old.get(key) or () if entry not in _others(old, new, key)]
        for key in _LISTS
    }
    return found if found["clusters"] and not is_listed(old, new) else {}


def restored(config: Config, entries: Config) -> Config:
    """Add entries that were displaced, with a number where their name is taken."""
    result = dict(config)
    names: dict[tuple[str, str], str] = {}
    for key in filter(entries.get, _LISTS):
        noun = key.removesuffix("s")
        for position, (name, fields) in enumerate(_entries(entries, key).items()):
            taken = _entries(result, key).keys()
            is_alias = key == "users" and name == _ADMIN and name not in _context_users(entries)
            if is_alias and name in taken:
                continue
            wanted = name
            if key == "users" and name in taken:  # A restart knows its user by this prefix.
                (cluster,) = _entries(entries, "clusters")
                wanted = f"{names['cluster', cluster]}-{name.removeprefix(f'{cluster}-')}"
            free = next(each for each in _numbered(wanted) if each not in taken)
            names[noun, name] = free
            renamed = {
                field: names[field, value]
                for field, value in fields.items()
                if field in _OUR_FIELDS["contexts"] and (field, value) in names
            }
            result[key] = list(result.get(key) or ())
            result[key].insert(position, {"name": free, noun: fields | renamed})
    return result


def switched(config: Config, added: Config, current: str) -> Config:
    """Make ``current`` the current context, unless somebody has switched away from ``added``."""
    if config.get(_CURRENT) != added.get(_CURRENT):
        return config
    return config | {_CURRENT: current}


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


def without_renamed_admin(config: Config, old: Config, added: Config) -> Config:
    """Remove our user ``admin`` once it has a new name, so that it hides no other file's user."""
    contexts = _entries(old, "contexts")
    former = {contexts[name].get("user") for name in _entries(added, "contexts").keys() & contexts}
    if _ADMIN in former - _context_users(config):
        return _without_admin(config)
    return config


def without(config: Config, added: Config, current: str, earlier: Config) -> Config:
    """Remove the entries of ``added``, but for those that someone else has changed or uses.

    The ``earlier`` entries that they displaced come back. Without those, a file with no other
    cluster stays as it is. If the current context goes, ``current`` takes its place; another
    file of ``$KUBECONFIG`` may define that context.
    """
    result = dict(config)
    ((name, cluster),) = _entries(added, "clusters").items()
    is_last = not (earlier or _others(config, added, "clusters"))
    if _entries(config, "clusters").get(name) != cluster or is_last:
        return restored(result, earlier)
    if _entries(config, "contexts").get(name, {}).get("cluster") == name:
        result["contexts"] = _others(config, added, "contexts")
        if config.get(_CURRENT) == name:
            result[_CURRENT] = current
    for noun, key in (("cluster", "clusters"), ("user", "users")):
        used = {context.get(noun) for context in _entries(result, "contexts").values()}
        unused = [entry for entry in added[key] if entry["name"] not in used]
        result[key] = [entry for entry in config.get(key) or () if entry not in unused]
    return restored(result, earlier)


def is_in_use(config: Config, is_stopped: Callable[[str], bool]) -> bool:
    """Check whether the current context is that of a running cluster of ours."""
    current = config.get(_CURRENT) or ""
    server = _entries(config, "clusters").get(current, {}).get("server") or ""
    return current.startswith(_NAME) and bool(server) and not is_stopped(server)


def _cluster_name(
    cluster: Config, old: Config, is_stopped: Callable[[str], bool], elsewhere: frozenset[str]
) -> str:
    clusters, contexts = _entries(old, "clusters"), _entries(old, "contexts")

    def is_free(name: str) -> bool:
        if name not in clusters:
            return name not in contexts and name not in elsewhere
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

    same = [
        name
        for name, each in clusters.items()
        if name.startswith(_NAME) and each.get(_AUTHORITY) == cluster.get(_AUTHORITY)
    ]
    # The masters of one cluster differ only in their addresses.
    present = sorted(same, key=lambda name: clusters[name].get("server") != cluster.get("server"))
    return next(filter(is_free, present), "") or next(filter(is_free, _numbered(_NAME)))


def _user_name(
    user: str, cluster: str, old: Config, elsewhere: frozenset[str], prefers_admin: bool
) -> str:
    contexts = _entries(old, "contexts")
    foreign = {each.get("user") for each in contexts.values() if each.get("cluster") != cluster}
    earlier = contexts.get(cluster, {}).get("user") or ""
    # A user with settings, such as impersonation, keeps its name and so its settings.
    foreign |= elsewhere - {earlier} if _settings(old, "users", earlier) else elsewhere
    if earlier not in foreign and (earlier == user or earlier.startswith(f"{cluster}-{user}")):
        return earlier
    taken = {*foreign, *_entries(old, "users")}
    is_alone = _entries(old, "clusters").keys() <= {cluster}
    if user not in taken and is_alone and (prefers_admin or user != _ADMIN):
        return user
    return next(name for name in _numbered(f"{cluster}-{user}") if name not in taken)


def _has_alias(old: Config, new: Config) -> bool:
    """Check whether ``admin`` in ``old`` has the credentials of the user that ``new`` replaces."""
    users, name = _entries(old, "users"), f"{_NAME}-{_ADMIN}"
    if name not in _entries(new, "users") or not users.keys() >= {name, _ADMIN}:
        return False
    return all(users[name].get(key) == users[_ADMIN].get(key) for key in _OUR_FIELDS["users"])


def _without_admin(config: Config) -> Config:
    return config | {"users": _others(config, {"users": [{"name": _ADMIN}]}, "users")}


def _context_users(config: Config) -> set[str]:
    return {context.get("user") or "" for context in _entries(config, "contexts").values()}


def _settings(config: Config, key: str, name: str) -> Config:
    fields = _entries(config, key).get(name, {})
    return {field: value for field, value in fields.items() if field not in _OUR_FIELDS[key]}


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
