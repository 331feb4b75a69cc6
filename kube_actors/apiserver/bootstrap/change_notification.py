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
        """Wake the reconciler because a watched object has changed."""
        self.event.set()

    def reset(self) -> None:
        """Wake the reconciler because the watch cache was relisted."""
        self.event.set()
