"""Configuration of a scheduler extender."""

import ssl

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, containers_of


@frozen
class Extender:
    """The settings of a scheduler extender, an HTTP service that takes part in scheduling.

    Each verb is a path below ``url``; an empty one is not called. If ``ignorable`` is true, its
    failures are skipped. If ``resources`` is set, it is called only for pods that request one of
    them. ``ignored_by_scheduler`` lists the resources that the scheduler leaves to it to check
    (``ignoredByScheduler``). If ``node_cache_capable`` is true, it is sent node names instead of
    Node objects (``nodeCacheCapable``).
    """

    url: str
    filter_verb: str = ""
    prioritize_verb: str = ""
    bind_verb: str = ""
    preempt_verb: str = ""
    weight: int = 1
    timeout_s: float = 5.0
    node_cache_capable: bool = False
    ignorable: bool = False
    resources: frozenset[str] = frozenset()
    ignored_by_scheduler: frozenset[str] = frozenset()
    tls: ssl.SSLContext | None = None

    def is_interested(self, pod: Object) -> bool:
        """Check whether the extender is called for this pod."""
        requests = (each["resources"].get("requests", ()) for each in containers_of(pod["spec"]))
        return not self.resources or not all(map(self.resources.isdisjoint, requests))
