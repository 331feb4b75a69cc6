"""Change notification that wakes the bootstrap reconcilers."""

import anyio

from kube_actors.apiserver.cache import Change, ResourceCache


class ChangeNotifier:
    """Wakes a reconciler by setting ``event`` whenever an object in the given caches changes.

    To wait again, the reconciler assigns a new event. With ``name``, other objects are ignored.
    """

    def __init__(self, *caches: ResourceCache, name: str = "") -> None:
        self._name = name
        self.event = anyio.Event()
        for cache in caches:
            cache.follow(self)

    def changed(self, change: Change) -> None:
        """Wake the reconciler because a watched object has changed."""
        if self._name in ("", change.subject.name):
            self.event.set()

    def reset(self) -> None:
        """Wake the reconciler because the watch cache was relisted."""
        self.event.set()
