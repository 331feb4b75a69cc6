"""Authorize user impersonation: every part of the requested identity is checked.

The verb ``impersonate`` allows any request as that identity. It applies to users, groups, uids,
userextras/KEY, and to a service account in its namespace, whose groups follow from its name.

Constrained impersonation (KEP-5284) needs two permissions: ``impersonate:MODE`` on the identity,
and ``impersonate-on:MODE:VERB`` on the target of the request. Source: the API reference, "User
impersonation".
"""

from collections.abc import Iterable, Iterator

import attrs

from kube_actors.api import StatusError, names
from kube_actors.apiserver.auth.accounts import account_groups
from kube_actors.apiserver.auth.authentication import AUTHENTICATED
from kube_actors.apiserver.auth.authorization import Attributes
from kube_actors.apiserver.auth.node.authorizer import NodeAuthorizer
from kube_actors.apiserver.request import ANONYMOUS, User

_VERB = "impersonate"
_GROUP = "authentication.k8s.io"
_ACCOUNT = "system:serviceaccount:"
_NODE = "system:node:"
_NODE_NAME = "authentication.kubernetes.io/node-name"
_UNAUTHENTICATED = ANONYMOUS.groups[0]


def impersonate(
    authorizer: NodeAuthorizer,
    user: User,
    wanted: User,
    request: Attributes,
    *,
    constrained: bool = True,
) -> User:
    """Authorize ``user`` to make a request as ``wanted``; raises ``StatusError`` 403.

    Returns ``wanted`` with its implied groups added. Without ``constrained``, only the verb
    ``impersonate`` counts.
    """
    try:
        # Kubernetes begins with the mode that last worked for the user, so any order can occur.
        for attributes in _required_permissions(wanted):
            authorizer.check(user, attributes)
    except StatusError:
        if not constrained or (mode := _allowed_mode(authorizer, user, wanted, request)) is None:
            raise
        if mode.endswith("-node"):
            wanted = attrs.evolve(wanted, groups=("system:nodes",))
    groups = wanted.groups
    account = account_of(wanted.name)
    if account is not None and not groups:
        groups = account_groups(account[0])
    implied = _UNAUTHENTICATED if wanted.name == ANONYMOUS.name else AUTHENTICATED
    if implied not in groups and _UNAUTHENTICATED not in groups:
        groups = (*groups, implied)
    return attrs.evolve(wanted, groups=groups)


def account_of(user: str) -> tuple[str, str] | None:
    """Return a service account's (namespace, name) if ``user`` is the name of one."""
    if not user.startswith(_ACCOUNT):
        return None
    namespace, colon, name = user.removeprefix(_ACCOUNT).partition(":")
    if not colon or names.dns1123_label(namespace) or names.dns1123_subdomain(name):
        return None
    return namespace, name


def _allowed_mode(
    authorizer: NodeAuthorizer, user: User, wanted: User, request: Attributes
) -> str | None:
    for mode, identity in _constrained_modes(user, wanted):
        action = attrs.evolve(request, verb=f"{_VERB}-on:{mode}:{request.verb}")
        parts = (attrs.evolve(each, verb=f"{_VERB}:{mode}", group=_GROUP) for each in identity)
        if all(authorizer.allows(user, each) for each in (action, *parts)):
            return mode
    return None


def _constrained_modes(user: User, wanted: User) -> Iterator[tuple[str, Iterable[Attributes]]]:
    """Yield each mode that can apply to ``wanted``, with the parts of the identity to authorize."""
    is_only_a_name = not (wanted.groups or wanted.uid or wanted.extra)
    node = wanted.name.removeprefix(_NODE)
    if wanted.name.startswith(_NODE) and not names.dns1123_subdomain(node):
        if is_only_a_name:
            if account_of(user.name) and dict(user.extra).get(_NODE_NAME) == (node,):
                yield "associated-node", [Attributes(_VERB, resource="nodes", name="*")]
            yield "arbitrary-node", [Attributes(_VERB, resource="nodes", name=node)]
    elif account_of(wanted.name):
        if is_only_a_name:
            yield "serviceaccount", _required_permissions(wanted)
    elif not {"", "system:masters"} & {*wanted.groups} and all(map(_is_valid_extra, wanted.extra)):
        yield "user-info", _required_permissions(wanted)


def _is_valid_extra(extra: tuple[str, tuple[str, ...]]) -> bool:
    """Check for a lower-case key of the form DOMAIN/PATH, and for values that are not empty."""
    key, values = extra
    domain, _, path = key.partition("/")
    return key == key.lower() and not names.dns1123_subdomain(domain) and all((path, *values))


def _required_permissions(wanted: User) -> Iterator[Attributes]:
    account = account_of(wanted.name)
    if account is not None:
        namespace, name = account
        yield Attributes(_VERB, "", "serviceaccounts", namespace=namespace, name=name)
    else:
        yield Attributes(_VERB, "", "users", name=wanted.name)
    for group in wanted.groups:
        yield Attributes(_VERB, "", "groups", name=group)
    for key, values in wanted.extra:
        for value in values:
            yield Attributes(_VERB, _GROUP, "userextras", key, name=value)
    if wanted.uid:
        yield Attributes(_VERB, _GROUP, "uids", name=wanted.uid)
