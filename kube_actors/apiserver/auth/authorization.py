"""RBAC authorizer, based on the stored roles and bindings.

Rules are collected per user from the watch cache, and cached until a role or binding changes.
``system:masters`` may do everything.
"""

from collections.abc import Callable, Iterable

import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, errors, remembered
from kube_actors.api.selectors import FieldSelector
from kube_actors.apiserver.auth.covering import url_matches
from kube_actors.apiserver.cache import Entry, WatchCache
from kube_actors.apiserver.request import User

GROUP = "rbac.authorization.k8s.io"
_USERS_MAX = 4096
_NO_FIELDS = FieldSelector()
_Subject = tuple[str, str]
"""The kind, "User" or "Group", and the name."""


@frozen
class Attributes:
    """A request's authorization attributes.

    ``path`` is set for a non-resource URL, ``fields`` for a collection request with a field
    selector.
    """

    verb: str
    group: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    name: str = ""
    path: str = ""
    fields: FieldSelector = _NO_FIELDS

    @property
    def qualified(self) -> str:
        """The resource as written in RBAC rules, such as ``pods`` or ``pods/log``."""
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource


@frozen
class Rule:
    """One RBAC PolicyRule that is bound to a user; ``namespace`` is "" if it is cluster-wide."""

    namespace: str
    verbs: frozenset[str]
    groups: frozenset[str]
    resources: frozenset[str]
    names: frozenset[str]
    paths: tuple[str, ...]
    source: Object = attrs.field(eq=False, repr=False)

    def allows(self, attributes: Attributes) -> bool:
        """Check whether this rule matches every attribute of a request; "*" matches anything."""
        if "*" not in self.verbs and attributes.verb not in self.verbs:
            return False
        if attributes.path:
            return any(url_matches(pattern, attributes.path) for pattern in self.paths)
        if "*" not in self.groups and attributes.group not in self.groups:
            return False
        if not self._covers_resource(attributes):
            return False
        return not self.names or attributes.name in self.names

    def _covers_resource(self, attributes: Attributes) -> bool:
        resources = self.resources
        if "*" in resources or attributes.qualified in resources:
            return True
        return bool(attributes.subresource) and f"*/{attributes.subresource}" in resources


@frozen
class _Bound:
    """The RBAC rules that are bound to one user.

    ``reasons`` names the binding behind each rule. ``absent`` holds (namespace, message) for each
    bound role that does not exist.
    """

    rules: tuple[Rule, ...]
    reasons: tuple[str, ...]
    absent: tuple[tuple[str, str], ...]


class Authorizer:
    """The RBAC authorizer; it reads the current roles and bindings from ``cache``."""

    def __init__(self, cache: WatchCache) -> None:
        self._sources = tuple(
            cache.resource(GROUP, plural)
            for plural in ("clusterroles", "clusterrolebindings", "roles", "rolebindings")
        )
        self._versions: tuple[int, ...] = ()
        self._known: Callable[[User], _Bound] = self._gather
        self._compiled: dict[tuple[str, str, str], tuple[Rule, ...]] = {}
        self._bindings: dict[_Subject, dict[int, Entry]] = {}

    def allows(self, user: User, attributes: Attributes) -> bool:
        """Check whether any of the user's roles allows a request; ``system:masters`` always may."""
        if "system:masters" in user.groups:
            return True
        for rule in self.rules_of(user):
            if (not rule.namespace or rule.namespace == attributes.namespace) and rule.allows(
                attributes
            ):
                return True
        return False

    def reason(self, user: User, attributes: Attributes) -> str:
        """Return Kubernetes' message that names the binding which allows a request.

        It is "" for ``system:masters``, and if no binding does.
        """
        if "system:masters" in user.groups:
            return ""
        bound = self._bound_to(user)
        for rule, reason in zip(bound.rules, bound.reasons, strict=True):
            if rule.namespace in ("", attributes.namespace) and rule.allows(attributes):
                return reason
        return ""

    def unresolved(self, user: User, namespace: str) -> str:
        """Return a message that lists the user's bound roles that do not exist."""
        absent = self._bound_to(user).absent
        texts = list(dict.fromkeys(text for where, text in absent if where in ("", namespace)))
        return f"[{', '.join(texts)}]" if texts[1:] else "".join(texts)

    def rules_of(self, user: User) -> tuple[Rule, ...]:
        """Return every rule bound to ``user`` or one of its groups."""
        return self._bound_to(user).rules

    def _bound_to(self, user: User) -> _Bound:
        versions = tuple(source.version for source in self._sources)
        if versions != self._versions:
            _, cluster_bindings, _, bindings = self._sources
            self._bindings = _index_by_subject((*cluster_bindings.entries(), *bindings.entries()))
            self._versions, self._compiled = versions, {}
            self._known = remembered(_USERS_MAX)(self._gather)
        return self._known(user)

    def rules_held(self, user: User, namespace: str) -> list[Object]:
        """Return the PolicyRules that apply to ``user`` in a namespace, or cluster-wide for ""."""
        return [rule.source for rule in self.rules_of(user) if rule.namespace in ("", namespace)]

    def role_rules(self, reference: Object, namespace: str) -> list[Object] | None:
        """Return the rules of a binding's ``roleRef``, or None if the role does not exist."""
        cluster_roles, _, roles, _ = self._sources
        if reference.get("kind") == "Role":
            entry = roles.get(namespace, reference["name"])
        else:
            entry = cluster_roles.get("", reference["name"])
        return None if entry is None else list(entry.decode().get("rules") or ())

    def _gather(self, user: User) -> _Bound:
        keys = {("User", user.name), *(("Group", group) for group in user.groups)}
        entries = dict(item for key in keys for item in self._bindings.get(key, {}).items())
        rules = [_compile(orjson.loads(rule), namespace) for namespace, rule in user.grants]
        reasons = ["RBAC: allowed by the controller's own role"] * len(rules)
        absent = []
        for _, entry in sorted(entries.items()):
            binding, namespace = entry.decode(), entry.namespace
            subjects, role = binding["subjects"], binding["roleRef"]
            subject = next(each for each in subjects if _subject_key(each, namespace) in keys)
            found = self._compiled_role(role, namespace)
            rules += found
            reasons += [_reason(binding, subject, namespace)] * len(found)
            if not found and self.role_rules(role, namespace) is None:
                text = f'{role["kind"].lower()}.{GROUP} "{role["name"]}" not found'
                absent.append((namespace, text))
        return _Bound(tuple(rules), tuple(reasons), tuple(absent))

    def _compiled_role(self, reference: Object, namespace: str) -> tuple[Rule, ...]:
        """Return a role's compiled rules, cached per role and namespace."""
        key = (reference.get("kind", ""), reference["name"], namespace)
        found = self._compiled.get(key)
        if found is None:
            rules = self.role_rules(reference, namespace) or ()
            found = self._compiled[key] = tuple(_compile(rule, namespace) for rule in rules)
        return found


def _reason(binding: Object, subject: Object, namespace: str) -> str:
    role, kind, name = binding["roleRef"], subject["kind"], subject["name"]
    bound = binding["metadata"]["name"]
    if kind == "ServiceAccount":
        name = f"{name}/{subject.get('namespace') or namespace}"
    where = f'RoleBinding "{bound}/{namespace}"' if namespace else f'ClusterRoleBinding "{bound}"'
    return f'RBAC: allowed by {where} of {role["kind"]} "{role["name"]}" to {kind} "{name}"'


def _subject_key(subject: Object, namespace: str) -> _Subject:
    kind, name = subject.get("kind", ""), subject.get("name", "")
    if kind == "ServiceAccount":
        return "User", f"system:serviceaccount:{subject.get('namespace') or namespace}:{name}"
    return kind, name


def _index_by_subject(bindings: Iterable[Entry]) -> dict[_Subject, dict[int, Entry]]:
    """Return the bindings that name each subject, by their position in ``bindings``."""
    index: dict[_Subject, dict[int, Entry]] = {}
    for position, entry in enumerate(bindings):
        for subject in entry.decode().get("subjects") or ():
            index.setdefault(_subject_key(subject, entry.namespace), {})[position] = entry
    return index


def _compile(rule: Object, namespace: str) -> Rule:
    return Rule(
        namespace,
        frozenset(rule.get("verbs") or ()),
        frozenset(rule.get("apiGroups") or ()),
        frozenset(rule.get("resources") or ()),
        frozenset(rule.get("resourceNames") or ()),
        tuple(rule.get("nonResourceURLs") or ()) if not namespace else (),
        rule,
    )


def forbidden(user: User, attributes: Attributes, reason: str) -> errors.StatusError:
    """Return kube-apiserver's 403 error for a denied request; ``reason`` may be empty."""
    suffix = f": {reason}" if reason else ""
    if attributes.path:
        detail = f'User "{user.name}" cannot {attributes.verb} path "{attributes.path}"'
        return errors.StatusError(403, "Forbidden", f"forbidden: {detail}{suffix}", {})
    detail = (
        f'User "{user.name}" cannot {attributes.verb} resource "{attributes.qualified}" '
        f'in API group "{attributes.group}"'
    )
    if attributes.namespace:
        detail += f' in the namespace "{attributes.namespace}"'
    else:
        detail += " at the cluster scope"
    resource = errors.Resource(attributes.group, attributes.resource)
    return errors.forbidden(resource, attributes.name, detail + suffix)
