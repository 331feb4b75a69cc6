"""Service index for default topology spreading: pods of the same Services are spread together."""

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.selectors import from_labels
from kube_actors.scheduler.cache.buckets import remove_member
from kube_actors.scheduler.pods.affinity import InterPodConstraints, PodSelector, SpreadConstraint


@frozen
class Service:
    """A Service's name and label selector, as sorted pairs. An empty selector selects no pod."""

    namespace: str
    name: str
    selector: tuple[tuple[str, str], ...]


def project_service(service: Object) -> Service:
    """Extract a Service's name and selector."""
    metadata, selector = service["metadata"], service["spec"].get("selector") or {}
    return Service(metadata["namespace"], metadata["name"], tuple(sorted(selector.items())))


class Services:
    """All Services, indexed by namespace and the first label of their selector."""

    def __init__(self) -> None:
        self._by_first_label: dict[tuple[str, str, str], dict[str, Service]] = {}

    def change(self, old: Service | None, new: Service | None) -> None:
        """Add (``old`` is None), update or remove (``new`` is None) a Service."""
        if old is not None and old.selector:
            key = (old.namespace, *old.selector[0])
            remove_member(self._by_first_label, key, old.name)
        if new is not None and new.selector:
            self._by_first_label.setdefault((new.namespace, *new.selector[0]), {})[new.name] = new

    def spread(self, pod: InterPodConstraints) -> tuple[SpreadConstraint, ...]:
        """Return the topology spread constraints that apply to a pod.

        A pod without its own gets the profile's defaults, provided that it has a controller or a
        Service whose pods it can be spread among.
        """
        if not pod.by_default:
            return pod.spread
        siblings = self.siblings(pod)
        return tuple(attrs.evolve(each, scope=siblings) for each in pod.spread) if siblings else ()

    def siblings(self, pod: InterPodConstraints) -> PodSelector | None:
        """Return a selector for the pods among which this pod is spread by default.

        These are the pods of the same controller or, if it has none, the pods that all of its
        Services select. Returns None if the pod has neither a controller nor a Service.
        """
        if pod.siblings:
            return pod.siblings
        labels, shared = pod.labels.items(), dict[str, str]()
        for label in labels:
            for service in self._by_first_label.get((pod.namespace, *label), {}).values():
                if all(each in labels for each in service.selector):
                    shared.update(service.selector)
        return PodSelector(from_labels(shared), (pod.namespace,)) if shared else None
