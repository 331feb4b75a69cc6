"""Validation of roles and role bindings."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.metadata import SET_OPERATORS, label_selector, set_operator
from kube_actors.api.validation.numbers import each_at, named

GROUP = "rbac.authorization.k8s.io"


def role(obj: Tree) -> Causes:
    """Validate a Role (``ValidateRole``); its rules cannot have non-resource URLs."""
    for index, rule in enumerate(obj.get("rules") or ()):
        yield from policy_rule(rule, f"rules[{index}]", namespaced=True)


def cluster_role(obj: Tree) -> Causes:
    """Validate a ClusterRole (``ValidateClusterRole``); an aggregation rule needs selectors."""
    for index, rule in enumerate(obj.get("rules") or ()):
        yield from policy_rule(rule, f"rules[{index}]", namespaced=False)
    aggregation = obj.get("aggregationRule")
    if aggregation is None:
        return
    selectors = aggregation.get("clusterRoleSelectors") or []
    if not selectors:
        detail = "at least one clusterRoleSelector required if aggregationRule is non-nil"
        yield Cause.required("aggregationRule.clusterRoleSelectors", detail)
    for index, selector in enumerate(selectors):
        here = f"aggregationRule.clusterRoleSelectors[{index}]"
        yield from label_selector(selector, here)


def policy_rule(rule: Tree, path: str, *, namespaced: bool) -> Causes:
    """Validate an RBAC rule: it needs verbs, and either URLs or API groups with resources.

    Source: Kubernetes' ``ValidatePolicyRule``.
    """
    if not rule.get("verbs"):
        yield Cause.required(f"{path}.verbs")
    urls = rule.get("nonResourceURLs") or []
    if urls:
        if namespaced:
            detail = "namespaced rules cannot apply to non-resource URLs"
            yield Cause.invalid(f"{path}.nonResourceURLs", urls, detail)
        if rule.get("apiGroups") or rule.get("resources") or rule.get("resourceNames"):
            detail = "rules cannot apply to both regular resources and non-resource URLs"
            yield Cause.invalid(f"{path}.nonResourceURLs", urls, detail)
        return
    if not rule.get("apiGroups"):
        detail = "resource rules must supply at least one api group"
        yield Cause.required(f"{path}.apiGroups", detail)
    if not rule.get("resources"):
        detail = "resource rules must supply at least one resource"
        yield Cause.required(f"{path}.resources", detail)


def role_binding(obj: Tree) -> Causes:
    """Validate a RoleBinding (``ValidateRoleBinding``), which refers to a Role or ClusterRole."""
    yield from _binding(obj, ("Role", "ClusterRole"))


def cluster_role_binding(obj: Tree) -> Causes:
    """Validate a ClusterRoleBinding; ServiceAccount subjects must have a namespace.

    Source: Kubernetes' ``ValidateClusterRoleBinding``.
    """
    yield from _binding(obj, ("ClusterRole",))


def _binding(obj: Tree, kinds: tuple[str, ...]) -> Causes:
    ref = obj.get("roleRef") or {}
    if ref.get("apiGroup") != GROUP:
        yield Cause.not_supported("roleRef.apiGroup", ref.get("apiGroup", ""), (GROUP,))
    if ref.get("kind") not in kinds:
        yield Cause.not_supported("roleRef.kind", ref.get("kind", ""), kinds)
    name = ref.get("name")
    yield from named(name, "roleRef.name", names.path_segment, required=True)
    cluster_wide = len(kinds) == 1
    for index, subject in enumerate(obj.get("subjects") or ()):
        yield from _subject(subject, f"subjects[{index}]", cluster_wide)


def _subject(subject: Tree, path: str, cluster_wide: bool) -> Causes:
    kind, name = subject.get("kind", ""), subject.get("name")
    if not name:
        yield Cause.required(f"{path}.name")
    group = subject.get("apiGroup") or ""
    if kind == "ServiceAccount":
        yield from named(name or None, f"{path}.name", names.dns1123_subdomain)
        if group:
            yield Cause.not_supported(f"{path}.apiGroup", group, ("",))
        if cluster_wide and not subject.get("namespace"):
            yield Cause.required(f"{path}.namespace")
    elif kind in {"User", "Group"}:
        if group != GROUP:
            yield Cause.not_supported(f"{path}.apiGroup", group, (GROUP,))
    else:
        yield Cause.not_supported(f"{path}.kind", kind, ("ServiceAccount", "User", "Group"))


def access_review(obj: Tree, *, local: bool) -> Causes:
    """Validate the metadata and selectors of a SubjectAccessReview or one of its variants.

    The metadata must be empty, except for the namespace of a LocalSubjectAccessReview (``local``).
    """
    allowed = ("managedFields", "namespace") if local else ("managedFields",)
    if any(value for key, value in obj["metadata"].items() if key not in allowed):
        detail = "must be empty except for namespace" if local else "must be empty"
        yield Cause.invalid("metadata", obj["metadata"], detail)
    attributes = obj["spec"].get("resourceAttributes") or {}
    for key in ("fieldSelector", "labelSelector"):
        if key in attributes:
            yield from _review_selector(attributes[key], f"spec.resourceAttributes.{key}")


def _review_selector(selector: Tree, path: str) -> Causes:
    raw, required = selector.get("rawSelector"), selector.get("requirements")
    if raw and required:
        detail = "may not specified at the same time as requirements"
        yield Cause.invalid(f"{path}.rawSelector", raw, detail)
    if not raw and not required:
        detail = f"when {path} is specified, requirements or rawSelector is required"
        yield Cause.required(f"{path}.requirements", detail)
    for each, here in each_at(selector, "requirements", path):
        if not each.get("key"):
            yield Cause.required(f"{here}.key", "must be specified")
        # Tolerate unknown operators, which a newer client may send.
        if each.get("operator") in SET_OPERATORS:
            yield from set_operator(each["operator"], each.get("values") or [], here)
