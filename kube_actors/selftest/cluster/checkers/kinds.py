"""Checks that no custom object outlives its CustomResourceDefinition."""

from kube_actors.api import BUILTIN
from kube_actors.invariants import Violations
from kube_actors.selftest.cluster.history import Change, History

DEFINITIONS = "apiextensions.k8s.io/customresourcedefinitions"
_BUILTIN = frozenset(kind.group or "core" for kind in BUILTIN.all())


class KindsGoEmpty:
    """Checks ``kinds-go-empty``: no custom object exists without its CustomResourceDefinition."""

    def __init__(self, history: History, violations: Violations) -> None:
        self._history = history
        self._violations = violations

    def __call__(self, change: Change) -> None:
        resource = change.resource
        if resource == DEFINITIONS:
            if change.object is None:
                self._check_deleted_crd(change)
        elif resource and change.object is not None:
            group, _, plural = resource.partition("/")
            definition = f"/registry/{DEFINITIONS}/-/{plural}.{group}"
            if group not in _BUILTIN and definition not in self._history.objects:
                text = (
                    f"{change.key} was written at revision {change.revision}, although its CRD "
                    "does not exist"
                )
                self._violations.report("kinds-go-empty", text)

    def _check_deleted_crd(self, change: Change) -> None:
        """Report a violation if objects of a just deleted CustomResourceDefinition remain."""
        plural, _, group = change.key.rpartition("/")[2].partition(".")
        remaining_keys = [
            key for key in self._history.objects if key.startswith(f"/registry/{group}/{plural}/")
        ]
        if remaining_keys:
            text = (
                f"{change.key} was deleted at revision {change.revision} and left "
                f"{remaining_keys[0]}"
            )
            self._violations.report("kinds-go-empty", text)
