"""Finds the rules that mean a pod, and the pods that a rule means, without asking them all.

Both stand on shelves: a pod on one for each of its labels, a rule on those of one label that
whoever it means must have. They need to be compared only where they meet, on one shelf at most.
"""

from collections.abc import Iterator

from kube_actors.scheduler.pods import Company, Scope

Shelf = tuple[str, ...]

_OWNER = ""


def shelves_of_pod(pod: Company) -> Iterator[Shelf]:
    """Name every shelf on which a rule may stand that means this pod."""
    namespace = pod.namespace
    yield ()
    yield (namespace,)
    yield (namespace, _OWNER, pod.owner)
    for label in pod.labels.items():
        yield (namespace, *label)


def shelves_of_scope(scope: Scope) -> tuple[Shelf, ...]:
    """Name the shelves of a rule; none if it means nobody."""
    if scope.selector.nothing:
        return ()
    if scope.namespace_selector is not None:
        return ((),)
    if scope.owner:
        return tuple((namespace, _OWNER, scope.owner) for namespace in scope.namespaces)
    for each in scope.selector.demands:
        return tuple((n, each.key, value) for n in scope.namespaces for value in each.values)
    return tuple((namespace,) for namespace in scope.namespaces)
