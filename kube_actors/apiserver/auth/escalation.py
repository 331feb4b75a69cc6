"""RBAC privilege escalation prevention for writes of roles and bindings.

A role may grant only permissions that its writer holds in its scope, and a binding may refer only
to such a role. ``escalate`` on the role, ``bind`` on the referenced role, or ``system:masters``
lift this. Sources: pkg/registry/rbac and its ``policybased`` stores.
"""

from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, errors
from kube_actors.apiserver.auth.authorization import GROUP, Attributes, Authorizer
from kube_actors.apiserver.auth.covering import count_atoms, described, listed, uncovered
from kube_actors.apiserver.request import User

_ROLES = frozenset(("clusterroles", "roles"))
_BINDINGS = frozenset(("clusterrolebindings", "rolebindings"))
_ATOMS_MAX = 20_000
"""Limit on the permissions compared per write; each blocks the event loop for up to 4 µs.

The role ``admin`` has 430, plus eight for each added kind.
"""
_EVERYTHING = (
    {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]},
    {"nonResourceURLs": ["*"], "verbs": ["*"]},
)
# Metadata fields that the garbage collector or the server itself may change.
_COLLECTORS = frozenset(
    ("finalizers", "generation", "managedFields", "ownerReferences", "resourceVersion")
)


@frozen
class Grant:
    """A role or binding that is about to be written, as input to the privilege escalation check.

    ``name`` comes from the URL and is "" for a create; ``old`` is the stored object, if any.
    """

    kind: Kind
    namespace: str
    name: str
    new: Object
    old: Object | None = None


def may_escalate(kind: Kind, user: User) -> bool:
    """Check whether this user's write of this kind needs a privilege escalation check."""
    grants = kind.group == GROUP and (kind.plural in _ROLES or kind.plural in _BINDINGS)
    return grants and "system:masters" not in user.groups


def check_grant(authorizer: Authorizer, user: User, grant: Grant) -> None:
    """Raise ``StatusError`` 403 if ``user`` would grant permissions that they do not hold.

    Raises 404 for a binding to a missing role. Call it only if ``may_escalate`` returns true.
    """
    if grant.kind.plural in _ROLES:
        _check_role(authorizer, user, grant)
    else:
        _check_binding(authorizer, user, grant)


def _check_role(authorizer: Authorizer, user: User, grant: Grant) -> None:
    kind = grant.kind
    attributes = Attributes("escalate", GROUP, kind.plural, "", grant.namespace, grant.name)
    if authorizer.allows(user, attributes) or _only_collected(grant):
        return
    _confirm(authorizer, user, grant, grant.new.get("rules") or ())
    if _aggregates(grant.new) or _aggregates(grant.old):
        # An aggregated role can collect any rule, and would restore rules removed from it.
        held = authorizer.rules_held(user, grant.namespace)
        if uncovered(held, _EVERYTHING):
            detail = "must have cluster-admin privileges to use the aggregationRule"
            raise errors.forbidden(kind, _name(grant), detail)


def _check_binding(authorizer: Authorizer, user: User, grant: Grant) -> None:
    reference = grant.new.get("roleRef") or {}
    plural = {"ClusterRole": "clusterroles", "Role": "roles"}.get(reference.get("kind", ""), "")
    name = reference.get("name", "")
    if not plural or not name or reference.get("apiGroup", GROUP) not in ("", GROUP):
        return  # Refused by validation.
    attributes = Attributes("bind", GROUP, plural, "", grant.namespace, name)
    if _only_collected(grant) or authorizer.allows(user, attributes):
        return
    rules = authorizer.role_rules(reference, grant.namespace)
    if rules is None:
        raise errors.not_found(errors.Resource(GROUP, plural), name)
    _confirm(authorizer, user, grant, rules)


def _confirm(authorizer: Authorizer, user: User, grant: Grant, rules: Any) -> None:
    if (count := count_atoms(rules)) > _ATOMS_MAX:
        detail = (
            f'user "{user.name}" is attempting to grant {count} permissions; more than '
            f"{_ATOMS_MAX} are too many to check, and require the escalate or bind permission"
        )
        raise errors.forbidden(grant.kind, _name(grant), detail)
    missing = uncovered(authorizer.rules_held(user, grant.namespace), rules)
    if missing:
        detail = (
            f'user "{user.name}" (groups={listed(user.groups)}) is attempting to grant RBAC '
            f"permissions not currently held:\n{described(missing)}"
        )
        raise errors.forbidden(grant.kind, _name(grant), detail)


def _name(grant: Grant) -> str:
    return str(grant.new["metadata"].get("name", ""))


def _aggregates(role: Object | None) -> bool:
    return bool(((role or {}).get("aggregationRule") or {}).get("clusterRoleSelectors"))


def _only_collected(grant: Grant) -> bool:
    """Check whether an update changes only metadata that the garbage collector may change."""
    return grant.old is not None and _rest(grant.new) == _rest(grant.old)


def _rest(obj: Object) -> Object:
    rest = {key: value for key, value in obj.items() if value}
    rest["metadata"] = {
        key: value for key, value in obj["metadata"].items() if value and key not in _COLLECTORS
    }
    return rest
