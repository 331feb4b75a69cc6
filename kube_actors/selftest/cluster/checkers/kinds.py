"""Checks that no custom object outlives its CustomResourceDefinition."""

from collections.abc import Iterator

from kube_actors.api import BUILTIN
from kube_actors.selftest.cluster.history import Change, History

DEFINITIONS = "apiextensions.k8s.io/customresourcedefinitions"
_BUILTIN = frozenset(kind.group or "core" for kind in BUILTIN.all())


def kinds_go_empty(history: History, change: Change) -> Iterator[str]:
    """Checks ``kinds-go-empty``: no custom object exists without its CustomResourceDefinition."""
    resource = change.resource
    if resource == DEFINITIONS:
        if change.object is None:
            plural, _, group = change.key.rpartition("/")[2].partition(".")
            if left := next(iter(history.of(f"{group}/{plural}")), None):
                yield f"{change.key} was deleted at revision {change.revision} and left {left}"
    elif resource and change.object is not None:
        group, _, plural = resource.partition("/")
        definition = f"/registry/{DEFINITIONS}/-/{plural}.{group}"
        if group not in _BUILTIN and definition not in history.objects:
            yield (
                f"{change.key} was written at revision {change.revision}, although its CRD "
                "does not exist"
            )
