"""Index keys for matching pods with affinity and spread rules, without comparing every pair.

A pod is indexed under each of its labels. A rule is indexed under the values of one label that its
selector requires. A pod and a rule are compared only if they share a key, and they share at most
one.
"""

from collections.abc import Iterator

from kube_actors.scheduler.pods.affinity import InterPodConstraints, PodSelector

IndexKey = tuple[str, ...]

_OWNER = ""


def index_keys_of_pod(pod: InterPodConstraints) -> Iterator[IndexKey]:
    """Yield every index key under which a rule that selects this pod may be stored."""
    namespace = pod.namespace
    yield ()
    yield (namespace,)
    yield (namespace, _OWNER, pod.owner)
    for label in pod.labels.items():
        yield (namespace, *label)


def index_keys_of_scope(scope: PodSelector) -> tuple[IndexKey, ...]:
    """Return the keys under which to index an affinity or spread rule, given what it selects.

    A rule that selects nothing has no keys.
    """
    if scope.selector.nothing:
        return ()
    if scope.namespace_selector is not None:
        return ((),)
    if scope.owner:
        return tuple((namespace, _OWNER, scope.owner) for namespace in scope.namespaces)
    for each in scope.selector.demands:
        return tuple((n, each.key, value) for n in scope.namespaces for value in each.values)
    return tuple((namespace,) for namespace in scope.namespaces)
