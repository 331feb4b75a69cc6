"""Keeps actors and machines killed, paused or shut down as the active faults say."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import cast

from kube_actors.actor import ActorSystem, Supervisor
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import Machine, machine_of, owners
from kube_actors.cluster.faults.real_pods import cut_power, pause_real_pods
from kube_actors.faults import Shutdown
from kube_actors.node.runtimes import RunsPrograms


class Processes:
    """Injects kill, pause and shutdown faults into the supervised actors of a cluster."""

    def __init__(
        self, system: ActorSystem, root: Supervisor, machines: Mapping[str, Machine]
    ) -> None:
        self._system = system
        self._root = root
        self._machines = machines
        # Dicts are ordered sets here: the order of kills and restarts must repeat with the seed.
        self._killed: dict[str, FaultHandle] = {}
        self._paused: dict[str, None] = {}
        self._shut_down: dict[str, None] = {}
        self._draining: dict[str, None] = {}
        self._down: dict[str, None] = {}
        self.power_seed = system.seed
        self.powered_off: frozenset[str] = frozenset()
        self.power_changed: Callable[[], None] = lambda: None

    def supervisors(self) -> Iterator[Supervisor]:
        """Yield every open supervisor, including the user's own."""
        yield from cast("list[Supervisor]", list(self._system.open_supervisors))

    def supervisor_of(self, address: str) -> Supervisor | None:
        """Return the supervisor that has this child, if any."""
        if address in self._root:
            return self._root
        machine = self._machines.get(machine_of(address))
        if machine and machine.supervisor is not None and address in machine.supervisor:
            return machine.supervisor
        return next((each for each in self.supervisors() if address in each), None)

    def is_running(self, address: str) -> bool:
        """Check whether the actor at ``address`` is running and not about to be killed by a
        fault.
        """
        return address in self._system.ports and owners(address).isdisjoint(self._down)

    def restart(self, address: str) -> None:
        """Restart the running or paused actor at ``address``."""
        supervisor = self.supervisor_of(address)
        if supervisor is not None and self.is_running(address):
            self._halt_parts(address)
            supervisor.kill(address)
            supervisor.revive(address)

    def crash(self, address: str, handle: FaultHandle) -> None:
        """Crash the actor or machine at ``address``; its supervisor restarts it."""
        if supervisor := self.supervisor_of(address):
            self._cut_power(address, handle)
            supervisor.crash(address)
            if address not in self._system.ports:
                self._halt_parts(address)

    def _cut_power(self, name: str, cause: FaultHandle | None) -> None:
        """Halt a node's real pods. Without a fault as its ``cause``, the stop is orderly."""
        seed = f"{self.power_seed}/power/{name}/{cause.id if cause else 0}"
        losses = cut_power(self._machines.get(name), seed, is_orderly=cause is None)
        if cause:
            cause.losses += losses

    def _halt_parts(self, name: str) -> None:
        """Disconnect a dying master's actors now, which otherwise end a few steps after it.

        A write that its API server took meanwhile would have an unknown outcome.
        """
        machine = self._machines.get(name) if name.startswith("master/") else None
        if machine is not None and machine.supervisor is not None:
            for address in machine.addresses():
                machine.supervisor.kill(address)

    def apply(self, active: Iterable[FaultHandle]) -> None:
        """Kill, pause, shut down or restart actors and machines to reflect the active faults."""
        handles = list(active)
        paused_before, shut_before = self._paused, self._shut_down
        self._killed = {name: h for h in handles if h.effect.down for name in h.remaining}
        self._paused = _targets(handle for handle in handles if handle.effect.paused)
        self._shut_down = _targets(h for h in handles if isinstance(h.fault, Shutdown))
        for name in self._shut_down:
            shut_down = self._machines[name].shut_down if name in self._machines else None
            if name not in shut_before and shut_down and self.is_running(name):
                self._draining[name] = None
                shut_down(partial(self._drained, name))
        self._apply_down()
        if self._paused != paused_before:
            self._apply_pauses(paused_before)
        self._system.on_launch = self._launched if handles or self._draining else None

    def _apply_down(self) -> None:
        before = self._down
        drained = (name for name in self._shut_down if name not in self._draining)
        self._down = dict.fromkeys((*self._killed, *drained))
        # The links go first, so that nothing that the dying actors say leaves their machine.
        powered_off = frozenset(name for name in self._down if machine_of(name) == name)
        if powered_off != self.powered_off:
            self.powered_off = powered_off
            self.power_changed()
        for name in self._down:
            if name not in before and (supervisor := self.supervisor_of(name)):
                self._cut_power(name, self._killed.get(name))
                self._halt_parts(name)
                supervisor.kill(name)
        for name in before:
            if name not in self._down and (supervisor := self.supervisor_of(name)):
                supervisor.revive(name)

    def _apply_pauses(self, before: Mapping[str, None]) -> None:
        pause_real_pods(self._machines.values(), self._paused)
        for name in (*before, *self._paused):
            if (name in before) != (name in self._paused) and name in self._machines:
                self._pause_pods(self._machines[name])
        for address in list(self._system.ports):
            names = owners(address)
            paused = not names.isdisjoint(self._paused)
            if paused == names.isdisjoint(before) and (supervisor := self.supervisor_of(address)):
                self._pause_actor(supervisor, address, paused)

    def _pause_actor(self, supervisor: Supervisor, address: str, paused: bool) -> None:
        (supervisor.pause if paused else supervisor.resume)(address)
        machine = self._machines.get(machine_of(address))
        runtime: object = machine.runtime if machine else None
        if address.startswith("sandbox/") and isinstance(runtime, RunsPrograms):
            runtime.pause_pod(address, paused)

    def _pause_pods(self, machine: Machine) -> None:
        from kube_actors.node import ProcessRuntime

        paused = machine.name in self._paused
        if isinstance(machine.runtime, ProcessRuntime):
            machine.runtime.pause(paused)
        machine.pods.pause(paused)

    def _drained(self, name: str) -> None:
        """Power a node off after its pods have ended; it boots again if it was healed since."""
        self._draining.pop(name, None)
        self._apply_down()
        self.restart(name)

    def _launched(self, address: str) -> None:
        if address in self._draining:
            # The node lost power while it was ending its pods.
            del self._draining[address]
            self._apply_down()
        if self._paused and address.startswith("kubelet/"):  # Its node may have a new runtime.
            pause_real_pods(self._machines.values(), self._paused)
        supervisor = self.supervisor_of(address)
        if supervisor is None:
            return
        if address in self._down:
            supervisor.kill(address)
        elif not owners(address).isdisjoint(self._paused):
            self._pause_actor(supervisor, address, True)


def _targets(handles: Iterable[FaultHandle]) -> dict[str, None]:
    return dict.fromkeys(name for handle in handles for name in handle.remaining)
