"""Restarts the operator under test whenever it exits or is killed, as its Deployment would."""

import anyio

from kube_actors.faults import Traced
from kube_actors.operators.deployment.pod import Pod
from kube_actors.operators.record.events import Exited, Killed, Started
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.run.observer import Observer
from kube_actors.operators.runners.protocol import OperatorInstance

_RESTART_S = 0.2


class Supervisor:
    """Keeps the operator running during one run, except while ``downtime_faults`` is above 0.

    Attributes:
        downtime_faults: The number of active faults that keep the operator down.
        has_reached_api: Whether the running instance has had a response from the API.
    """

    def __init__(self, pod: Pod, observer: Observer) -> None:
        self._pod = pod
        self._observer = observer
        self._instance: OperatorInstance | None = None
        self.downtime_faults = 0
        self.has_reached_api = False

    @property
    def is_busy(self) -> bool:
        """True if the operator is starting or using the CPU, so its silence is not quiescence."""
        return not self.downtime_faults and (
            self._instance is None or not self.has_reached_api or self._instance.busy()
        )

    def on_request(self, line: Traced) -> None:
        """Mark the operator as started when its first request gets a response."""
        if not self.has_reached_api and self._instance is not None and line.code:
            self.has_reached_api = True
            self._observer.last_activity_s = anyio.current_time()

    def kill(self) -> None:
        """Kill the operator at once, as SIGKILL does."""
        instance = self._instance
        self._instance = None
        if instance is not None:
            instance.kill()
            self._observer.remark(Killed())

    async def run(self) -> None:
        """Start and restart the operator until cancelled."""
        while True:
            if not self.downtime_faults:
                self._instance = self._pod.life()
                self.has_reached_api = False
                self._observer.remark(Started())
                reason = await self._instance.run()
                if self._instance:
                    self._instance = None
                    self._observer.remark(Exited(reason))
                    self._observer.observe(Incident(IncidentType.EXIT, reason))
            await anyio.sleep(_RESTART_S)
