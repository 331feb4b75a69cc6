"""Change notification that wakes the bootstrap reconcilers."""

import anyio

from kube_actors.apiserver.cache import Change, ResourceCache


class ChangeNotifier:
    """Wakes a reconciler by setting ``event`` whenever an object in the given caches changes.

    To wait again, the reconciler assigns a new event.
    """

    def __init__(self, *caches: ResourceCache) -> None:
        self.event = anyio.Event()
        for cache in caches:
            cache.follow(self)

    def changed(self, change: Change) -> None:
        """Signal a change."""
        self.event.set()

    def reset(self) -> None:
        """Signal a relist."""
        self.event.set()
