"""Match a request against an audit policy, as kube-apiserver does. Pure."""

from kube_actors._base.frozen import frozen
from kube_actors.apiserver.audit.policy import GroupResources, Level, Policy, PolicyRule, Stage

_SECRETIVE = frozenset(
    {
        ("", "secrets"),
        ("", "configmaps"),
        ("", "serviceaccounts/token"),
        ("authentication.k8s.io", "tokenreviews"),
    }
)


@frozen(kw_only=True)
class AuditAttributes:
    """The request attributes that an audit policy matches.

    ``user`` is "" if unauthenticated; ``resource`` is "" for a non-resource URL.
    """

    verb: str
    path: str
    user: str = ""
    groups: tuple[str, ...] = ()
    group: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    name: str = ""

    @property
    def qualified(self) -> str:
        """The resource as policies name it: ``pods``, ``pods/log``."""
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource


@frozen
class Decision:
    """The audit level of a request, and the stages to omit."""

    level: Level = "None"
    omit_stages: frozenset[Stage] = frozenset()
    omit_managed_fields: bool = False


def holds_secrets(group: str, resource: str, subresource: str = "") -> bool:
    """Check whether request or response bodies of this resource may contain secrets."""
    qualified = f"{resource}/{subresource}" if subresource else resource
    return (group, resource) in _SECRETIVE or (group, qualified) in _SECRETIVE


def decide(policy: Policy, attributes: AuditAttributes) -> Decision:
    """Return a request's audit level and omitted stages, from the first policy rule it matches.

    The level is at most ``Metadata`` if the request's bodies may contain secrets.
    """
    for rule in policy.rules:
        if _fits(rule, attributes):
            return _decision(policy, rule, attributes)
    return Decision()


def _decision(policy: Policy, rule: PolicyRule, attributes: AuditAttributes) -> Decision:
    level, managed = rule.level, rule.omit_managed_fields
    if level not in ("None", "Metadata") and holds_secrets(
        attributes.group, attributes.resource, attributes.subresource
    ):
        level = "Metadata"
    return Decision(
        level,
        frozenset((*policy.omit_stages, *rule.omit_stages)),
        policy.omit_managed_fields if managed is None else managed,
    )


def _fits(rule: PolicyRule, attributes: AuditAttributes) -> bool:
    if rule.users and attributes.user not in rule.users:
        return False
    if rule.user_groups and not set(rule.user_groups) & set(attributes.groups):
        return False
    if rule.verbs and attributes.verb not in rule.verbs:
        return False
    if rule.namespaces or rule.resources:
        return bool(attributes.resource) and _fits_resource(rule, attributes)
    if rule.non_resource_urls:
        return not attributes.resource and any(
            _is_at(attributes.path, url) for url in rule.non_resource_urls
        )
    return True


def _fits_resource(rule: PolicyRule, attributes: AuditAttributes) -> bool:
    if rule.namespaces and attributes.namespace not in rule.namespaces:
        return False
    return not rule.resources or any(_covers(each, attributes) for each in rule.resources)


def _covers(those: GroupResources, attributes: AuditAttributes) -> bool:
    if those.group != attributes.group:
        return False
    if not those.resources:
        return True
    if those.resource_names and attributes.name not in those.resource_names:
        return False
    wanted = {"*", attributes.qualified, f"{attributes.resource}/*"}
    if attributes.subresource:
        wanted.add(f"*/{attributes.subresource}")
    return not wanted.isdisjoint(those.resources)


def _is_at(path: str, url: str) -> bool:
    return path.startswith(url[:-1]) if url.endswith("*") else path == url
