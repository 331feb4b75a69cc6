"""Warnings for deprecated node labels."""

from collections.abc import Iterator

from kube_actors.api.causes import Tree
from kube_actors.api.validation.numbers import each_at

_SINCE = {
    "beta.kubernetes.io/arch": ("v1.14", "kubernetes.io/arch"),
    "beta.kubernetes.io/os": ("v1.14", "kubernetes.io/os"),
    "beta.kubernetes.io/instance-type": ("v1.17", "node.kubernetes.io/instance-type"),
    "failure-domain.beta.kubernetes.io/region": ("v1.17", "topology.kubernetes.io/region"),
    "failure-domain.beta.kubernetes.io/zone": ("v1.17", "topology.kubernetes.io/zone"),
}
_ADVICE = {
    **{old: f'deprecated since {v}; use "{new}" instead' for old, (v, new) in _SINCE.items()},
    "node-role.kubernetes.io/master": 'use "node-role.kubernetes.io/control-plane" instead',
}


def label(key: str, path: str, *, named: bool = False) -> Iterator[str]:
    """Yield a warning if ``key`` is a deprecated node label.

    If ``named`` is true, the warning repeats the key after the field path.
    """
    if key in _ADVICE:
        yield f"{path}: {key} is {_ADVICE[key]}" if named else f"{path}: {_ADVICE[key]}"


def term(tree: Tree, path: str) -> Iterator[str]:
    """Warn about deprecated node labels in a NodeSelectorTerm."""
    for requirement, here in each_at(tree, "matchExpressions", path):
        yield from label(requirement["key"], f"{here}.key", named=True)
