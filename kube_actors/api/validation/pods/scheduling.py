"""Validation of scheduling constraints: tolerations, affinity, topology spread and taints."""

from collections import Counter

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.metadata import label_selector, set_operator
from kube_actors.api.validation.numbers import POSITIVE, each_at, named, one_of, required

EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_EMPTY_KEY = (
    'operator must be Exists when `key` is empty, which means "match all values and all keys"'
)


def tolerations(found: list[Tree], path: str) -> Causes:
    """Validate tolerations (``ValidateTolerations``); an empty key requires operator Exists."""
    for index, each in enumerate(found):
        here = f"{path}[{index}]"
        key, operator = each.get("key"), each.get("operator") or ""
        value, effect = each.get("value") or "", each.get("effect") or ""
        if key:
            yield from named(key, f"{here}.key", names.qualified_name)
        elif operator != "Exists":
            yield Cause.invalid(f"{here}.operator", operator, _EMPTY_KEY)
        if each.get("tolerationSeconds") is not None and effect != "NoExecute":
            detail = "effect must be 'NoExecute' when `tolerationSeconds` is set"
            yield Cause.invalid(f"{here}.effect", effect, detail)
        if operator in {"", "Equal"}:
            faults = names.label_value(value)
            if faults:
                yield Cause.invalid(f"{here}.operator", value, ";".join(faults))
        elif operator == "Exists":
            if value:
                detail = "value must be empty when `operator` is 'Exists'"
                yield Cause.invalid(f"{here}.operator", value, detail)
        else:
            yield Cause.not_supported(f"{here}.operator", operator, ("Equal", "Exists"))
        yield from one_of(each, "effect", here, EFFECTS)


def taints(found: list[Tree], path: str) -> Causes:
    """Validate taints (``validateNodeTaints``): each needs an effect; (key, effect) is unique."""
    seen: set[tuple[str, str]] = set()
    for index, taint in enumerate(found):
        here = f"{path}[{index}]"
        key, value, effect = taint.get("key", ""), taint.get("value", ""), taint.get("effect", "")
        yield from named(key, f"{here}.key", names.qualified_name)
        faults = names.label_value(value)
        if faults:
            yield Cause.invalid(f"{here}.value", value, ";".join(faults))
        yield from one_of(taint, "effect", here, EFFECTS, required=True)
        if (key, effect) in seen:
            shown = {name: taint[name] for name in ("key", "value", "effect") if taint.get(name)}
            yield Cause.duplicate(here, shown, "taints must be unique by key and effect pair")
        seen.add((key, effect))


def affinity(tree: Tree, path: str) -> Causes:
    """Validate node affinity, pod affinity and pod anti-affinity (``validateAffinity``)."""
    if "nodeAffinity" in tree:
        yield from _node_affinity(tree["nodeAffinity"], f"{path}.nodeAffinity")
    for key in ("podAffinity", "podAntiAffinity"):
        for index, term in enumerate((tree.get(key) or {}).get(_REQUIRED) or ()):
            yield from _pod_term(term, f"{path}.{key}.{_REQUIRED}[{index}]")
        for index, weighted in enumerate((tree.get(key) or {}).get(_PREFERRED) or ()):
            here = f"{path}.{key}.{_PREFERRED}[{index}]"
            yield from _weight(weighted, here)
            yield from _pod_term(weighted.get("podAffinityTerm") or {}, f"{here}.podAffinityTerm")


def _weight(tree: Tree, path: str) -> Causes:
    weight = tree.get("weight", 0)
    if not 1 <= weight <= 100:
        yield Cause.invalid(f"{path}.weight", weight, "must be in the range 1-100")


def _pod_term(term: Tree, path: str) -> Causes:
    for key in ("labelSelector", "namespaceSelector"):
        if key in term:
            yield from label_selector(term[key], f"{path}.{key}")
    for namespace in term.get("namespaces") or ():
        yield from named(namespace, f"{path}.namespace", names.dns1123_label)
    yield from _label_keys(term, path)
    yield from required(term, ("topologyKey",), path, "can not be empty")
    yield from named(term["topologyKey"], f"{path}.topologyKey", names.qualified_name)


def _label_keys(term: Tree, path: str) -> Causes:
    """Check ``matchLabelKeys`` and ``mismatchLabelKeys``; each key may occur only once."""
    selector = term.get("labelSelector")
    for field in ("matchLabelKeys", "mismatchLabelKeys"):
        if field in term and selector is None:
            yield Cause.forbidden(
                f"{path}.{field}", "must not be specified when labelSelector is not set"
            )
            continue
        for key, here in each_at(term, field, path):
            yield from named(key, here, names.qualified_name)
    if selector is None or "matchLabelKeys" not in term:
        return
    key_counts = Counter(each["key"] for each in selector.get("matchExpressions") or ())
    key_counts.update(list(selector.get("matchLabels") or ()))
    others = set(term.get("mismatchLabelKeys") or ())
    for key, index in {key: index for index, key in enumerate(term["matchLabelKeys"])}.items():
        if key_counts[key] > 1:
            yield Cause.invalid(
                f"{path}[{index}]", key, "exists in both matchLabelKeys and labelSelector"
            )
        if key in others:
            detail = "exists in both matchLabelKeys and mismatchLabelKeys"
            yield Cause.invalid(f"{path}.matchLabelKeys[{index}]", key, detail)


def _node_affinity(tree: Tree, path: str) -> Causes:
    if _REQUIRED in tree:
        yield from node_selector(tree[_REQUIRED], f"{path}.{_REQUIRED}")
    for weighted, here in each_at(tree, _PREFERRED, path):
        yield from _weight(weighted, here)
        yield from _node_term(weighted.get("preference") or {}, f"{here}.preference")


def node_selector(tree: Tree, path: str) -> Causes:
    """Validate a node selector: it needs a term, and matchFields supports only the node name.

    Source: Kubernetes' ``ValidateNodeSelector``.
    """
    terms = tree.get("nodeSelectorTerms") or []
    if not terms:
        detail = "must have at least one node selector term"
        yield Cause.required(f"{path}.nodeSelectorTerms", detail)
    for index, term in enumerate(terms):
        yield from _node_term(term, f"{path}.nodeSelectorTerms[{index}]")
        for expression, here in each_at(
            term, "matchExpressions", f"{path}.nodeSelectorTerms[{index}]"
        ):
            for value, inside in each_at(expression, "values", here):
                yield from named(value, inside, names.label_value)


def _node_term(term: Tree, path: str) -> Causes:
    for index, expression in enumerate(term.get("matchExpressions") or ()):
        yield from _node_requirement(expression, f"{path}.matchExpressions[{index}]")
        key = expression.get("key", "")
        yield from named(key, f"{path}.matchExpressions[{index}].key", names.qualified_name)
    for expression, here in each_at(term, "matchFields", path):
        key = expression.get("key", "")
        if key != "metadata.name":
            yield Cause.invalid(f"{here}.key", key, "not a valid field selector key")
        else:
            for value, inside in each_at(expression, "values", here):
                yield from named(value, inside, names.dns1123_subdomain)
        if expression["operator"] not in ("In", "NotIn"):
            yield Cause.invalid(
                f"{here}.operator", expression["operator"], "not a valid selector operator"
            )
        elif len(expression.get("values") or []) != 1:
            detail = (
                "must be only one value when `operator` is 'In' or 'NotIn' for node field selector"
            )
            yield Cause.required(f"{here}.values", detail)


def _node_requirement(expression: Tree, path: str) -> Causes:
    operator, values = expression.get("operator", ""), expression.get("values") or []
    if operator not in {"Gt", "Lt"}:
        yield from set_operator(operator, values, path)
    elif len(values) != 1:
        detail = "must be specified single value when `operator` is 'Lt' or 'Gt'"
        yield Cause.required(f"{path}.values", detail)


def spread_constraints(found: list[Tree], path: str) -> Causes:
    """Validate topology spread constraints; (topologyKey, whenUnsatisfiable) must be unique.

    Source: Kubernetes' ``validateTopologySpreadConstraints``.
    """
    last = {(each["topologyKey"], each["whenUnsatisfiable"]): at for at, each in enumerate(found)}
    for index, each in enumerate(found):
        here = f"{path}[{index}]"
        skew, topology = each.get("maxSkew", 0), each.get("topologyKey", "")
        unsatisfiable = each.get("whenUnsatisfiable", "")
        if skew <= 0:
            yield Cause.invalid(f"{here}.maxSkew", skew, POSITIVE)
        if not topology:
            yield Cause.required(f"{here}.topologyKey", "can not be empty")
        yield from one_of(each, "whenUnsatisfiable", here, ("DoNotSchedule", "ScheduleAnyway"))
        if last[topology, unsatisfiable] != index:
            pair = f"{{{topology}, {unsatisfiable}}}"
            yield Cause.duplicate(f"{here}.{{topologyKey, whenUnsatisfiable}}", pair)
        least = each.get("minDomains")
        if least is not None and least <= 0:
            yield Cause.invalid(f"{here}.minDomains", least, POSITIVE)
        if least is not None and unsatisfiable != "DoNotSchedule":
            detail = "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not "
            yield Cause.invalid(f"{here}.minDomains", least, detail + unsatisfiable)
        for key in ("nodeAffinityPolicy", "nodeTaintsPolicy"):
            yield from one_of(each, key, here, ("Honor", "Ignore"))
        yield from _label_keys(each, here)
        if "labelSelector" in each:
            yield from label_selector(each["labelSelector"], f"{here}.labelSelector")
