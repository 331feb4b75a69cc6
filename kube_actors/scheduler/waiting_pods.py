"""The assumed pods that wait for a Permit plugin or for their volumes before they are bound."""

import anyio


class WaitingPods:
    """Lets the scheduler end the wait of a pod that was deleted or preempted."""

    def __init__(self) -> None:
        self._scopes: dict[str, anyio.CancelScope] = {}

    def add(self, uid: str) -> anyio.CancelScope:
        """Register a pod, and return the cancel scope in which it must wait."""
        scope = self._scopes[uid] = anyio.CancelScope()
        return scope

    def remove(self, uid: str) -> None:
        """Forget a pod whose wait is over."""
        del self._scopes[uid]

    def cancel(self, uid: str) -> bool:
        """End a pod's wait, and return whether it was waiting."""
        if scope := self._scopes.get(uid):
            scope.cancel()
        return scope is not None
