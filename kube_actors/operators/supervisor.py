"""Restarts the operator under test whenever it exits or is killed, as its Deployment would."""

import anyio

from kube_actors.debug import Traced
from kube_actors.operators.deployment import Pod
from kube_actors.operators.observer import Observer
from kube_actors.operators.runners import Life

_RESTART_S = 0.2
_EXITS_MAX = 3
"""Not counting those that faults excuse: to exit and restart is a valid way to survive a fault."""


class Supervisor:
    """Keeps the operator running during one run, except while ``away`` is above 0.

    Attributes:
        away: The number of active faults that keep the operator down.
        excused: The number of exits that the injected faults account for.
        heard: Whether the running instance has had a response from the API.
    """

    def __init__(self, pod: Pod, observer: Observer) -> None:
        self._pod = pod
        self._observer = observer
        self._instance: Life | None = None
        self.away = self.excused = 0
        self.heard = False

    @property
    def at_work(self) -> bool:
        """True if the operator is starting or using the CPU, so its silence is not quiescence."""
        return not self.away and (self._instance is None or not self.heard or self._instance.busy())

    def hear(self, line: Traced) -> None:
        """Mark the operator as started when its first request gets a response."""
        if not self.heard and self._instance is not None and line.code:
            self.heard = True
            self._observer.stirred_s = anyio.current_time()

    def kill(self) -> None:
        """Kill the operator at once, as SIGKILL does."""
        instance = self._instance
        self._instance = None
        if instance is not None:
            instance.kill()
            self._observer.remark("operator", "is killed")

    async def run(self) -> None:
        """Start and restart the operator until cancelled; a crash loop violates ``alive``."""
        exits = 0
        while True:
            if not self.away:
                self._instance = self._pod.life()
                self.heard = False
                self._observer.remark("operator", "starts")
                reason = await self._instance.run()
                if self._instance:
                    self._instance = None
                    exits = exits + 1
                    self._observer.remark("operator", f"ends: {reason}")
                if exits >= _EXITS_MAX + self.excused:
                    self._observer.violate(
                        "alive", f"it has ended {exits} times, at last: {reason}"
                    )
            await anyio.sleep(_RESTART_S)
