"""The scopes of a quota: it counts only objects that are in all of them."""

from collections.abc import Collection

from attrs import frozen

from kube_actors.api.kinds import Object


@frozen
class Term:
    """One quota scope; ``operator`` and ``values`` select class names, e.g. of PriorityClasses."""

    scope: str
    operator: str = "Exists"
    values: tuple[str, ...] = ()


def scopes_of(quota: Object) -> tuple[Term, ...]:
    """Return a quota's scopes from both ``spec.scopes`` and ``spec.scopeSelector``."""
    spec = quota.get("spec") or {}
    chosen = (spec.get("scopeSelector") or {}).get("matchExpressions") or ()
    return (
        *(Term(scope) for scope in spec.get("scopes") or ()),
        *(
            Term(each["scopeName"], each["operator"], tuple(each.get("values") or ()))
            for each in chosen
        ),
    )


def selects(term: Term, names: Collection[str]) -> bool:
    """Check whether a term matches an object with these class names, possibly none."""
    if term.operator == "Exists":
        return bool(names)
    if term.operator == "DoesNotExist":
        return not names
    if term.operator == "In":
        return any(name in term.values for name in names)
    return not names or any(name not in term.values for name in names)
