"""Change notification that wakes the bootstrap reconcilers."""

import anyio

from kube_actors.apiserver.cache import Change, ResourceCache


class ChangeNotifier:
    """Sets ``event`` on every change in the given caches; the waiter replaces it to wait again."""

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
