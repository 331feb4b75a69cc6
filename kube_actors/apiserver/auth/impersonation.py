"""Authorize user impersonation: every part of the requested identity is checked.

The verb is ``impersonate``, on users, groups, uids, userextras/KEY, and on a service account in its
namespace, whose groups follow from its name. Source: the API reference, "User impersonation".
"""

from collections.abc import Callable, Iterator

import attrs

from kube_actors.api import names
from kube_actors.apiserver.auth.accounts import account_groups
from kube_actors.apiserver.auth.authentication import AUTHENTICATED
from kube_actors.apiserver.auth.authorization import Attributes
from kube_actors.apiserver.request import ANONYMOUS, User

_VERB = "impersonate"
_GROUP = "authentication.k8s.io"
_ACCOUNT = "system:serviceaccount:"
_UNAUTHENTICATED = ANONYMOUS.groups[0]


def impersonate(check: Callable[[Attributes], None], wanted: User) -> User:
    """Authorize impersonating ``wanted``, and return that user with its implied groups added.

    ``check`` is called for each part of the identity and must raise to deny it.
    """
    for attributes in _required_permissions(wanted):
        check(attributes)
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
