"""Watchers are woken a few in each turn of the loop, in the order in which they got news.

A write takes a dozen turns. Were a thousand watchers served in each, it would take seconds, and
each would be sent every event by itself; who waits here is sent all that has come meanwhile.
"""

from collections import OrderedDict

from kube_actors.actor.loop import Parking

AT_ONCE = 48


class Rota:
    """Each sleeper has a parking of its own. Who wakes up wakes the next."""

    def __init__(self) -> None:
        self._asleep: set[Parking] = set()
        self._due: OrderedDict[Parking, None] = OrderedDict()
        self._woken: set[Parking] = set()

    async def sleep(self, sleeper: Parking) -> None:
        """Wait for ``wake``, and then for one's turn."""
        self._asleep.add(sleeper)
        try:
            await sleeper.wait()
        finally:
            self._asleep.discard(sleeper)
            self._due.pop(sleeper, None)
            self._woken.discard(sleeper)
            self._call_next()

    def wake(self, sleeper: Parking) -> None:
        """Have it woken, if it sleeps."""
        if sleeper in self._asleep:
            self._asleep.remove(sleeper)
            self._due[sleeper] = None
            self._call_next()

    def _call_next(self) -> None:
        if self._due and len(self._woken) < AT_ONCE:
            sleeper, _ = self._due.popitem(last=False)
            self._woken.add(sleeper)
            sleeper.wake()
