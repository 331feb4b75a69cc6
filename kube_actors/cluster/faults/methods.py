"""``Faults``: the methods of faults that need more than ``inject``."""

import logging
import re

import kube_actors.faults as kinds
from kube_actors._base.near_miss import did_you_mean
from kube_actors.actor import MemoryNetwork, Supervisor, log_event
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.cluster.faults.derived import DerivedMethods, Targets
from kube_actors.cluster.faults.disks import ERASING
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.injector import Injector
from kube_actors.cluster.faults.links import link_state
from kube_actors.cluster.faults.machines import Machine, machine_of
from kube_actors.faults import (
    Direction,
    FaultHit,
    Target,
    UnknownTarget,
    select,
)
from kube_actors.serialization import Duration, checked, seconds_of

_log = logging.getLogger(__name__)


class Faults(Injector, DerivedMethods[FaultHandle]):
    """The fault injector of a cluster.

    Each method that is named after a fault injects it as ``inject`` does, and returns its handle.
    A target is a selector or a list of them; ``kube_actors.faults`` describes both. The other
    arguments are ``for_s`` and the fields that the fault reference lists.
    """

    def __init__(self, root: Supervisor, network: MemoryNetwork, api: FaultRuleSet) -> None:
        super().__init__(root, network, api)
        self._delays: dict[tuple[str, ...], FaultHandle] = {}

    # Processes

    @checked
    def crash(self, target: Targets) -> FaultHandle:
        """Crash the target as an unhandled exception would; its supervisor restarts it.

        Unlike with ``inject``, a target that is already down is not an error. It is skipped with a
        warning, and omitted from the handle's ``targets``.
        """
        fault = kinds.Crash(target)
        names = self._select(kinds.Kill(target), fault.targets)
        running = tuple(filter(self._is_running, names))
        for name in (name for name in names if name not in running):
            log_event(_log, logging.WARNING, "chaos", "fault-skipped", fault="crash", down=name)
        return self._begin(fault, (running,))

    @checked
    def pause(self, target: Targets, *, for_s: Duration | None = None) -> FaultHandle:
        """Freeze the target like SIGSTOP, holding back its messages; a node's pods stop too."""
        return self.inject(kinds.Pause(target), for_s)

    @checked
    def shutdown(self, target: Targets, *, for_s: Duration | None = None) -> FaultHandle:
        """Have a node end its pods and power off. Raises ValueError unless it is a node and up."""
        fault = kinds.Shutdown(target)
        kinds.check_duration(fault, for_s := seconds_of(for_s))
        names = self._select(kinds.Kill(target), fault.targets)
        for name in names:
            if not self._can_shut_down(name):
                raise kinds.UnsupportedFault(
                    f"cannot shut down {name}: only a node that is up can shut down; give "
                    "node/NAME, or use kill"
                )
        return self.inject(kinds.Shutdown(names), for_s)

    @checked
    def revive(self, target: Targets) -> None:
        """Restart a target that was killed or shut down. It keeps the data that it had stored."""
        self._release(target, (kinds.Kill, kinds.Shutdown))

    @checked
    def resume(self, target: Targets) -> None:
        """Unfreeze a paused target. If the target is a machine, its paused actors resume too."""
        self._release(target, (kinds.Pause,))

    def _release(self, target: Targets, classes: tuple[type[kinds.Fault], ...]) -> None:
        handles = [each for each in self.active if isinstance(each.fault, classes)]
        # An actor that is held down has no supervisor while its machine is down too.
        held = [Target(name) for each in handles for name in each.remaining]
        names: list[str] = []
        for text in kinds.Kill(target).targets:
            for selector in kinds.parse_selectors(text):
                try:
                    names += self._matches(kinds.Kill(target), selector)
                except UnknownTarget:
                    if not any(map(selector.matches, held)):
                        raise
                    names += select(selector.text, held, self._random)
        for handle in handles:
            released = self._split_machines(handle, names) if kinds.Pause in classes else names
            handle.discard(*released)
        self._apply_group("process")

    def _split_machines(self, pause: FaultHandle, names: list[str]) -> list[str]:
        """Turn a paused machine into its actors if one of them resumes; return all that resume."""
        for machine in dict.fromkeys(map(machine_of, names)):
            if machine in pause.remaining:
                others = (name for name in pause.remaining if name != machine)
                pause.remaining = (*others, *Machine(machine).parts())
        return [*names, *(name for name in pause.remaining if machine_of(name) in names)]

    # Network

    @checked
    def partition(
        self, *groups: Targets, one_way: bool = False, for_s: Duration | None = None
    ) -> FaultHandle:
        """Cut the links between the groups, or between a single group and everything else."""
        return self.inject(kinds.Partition(groups, one_way=one_way), for_s)

    @checked
    def delay(
        self,
        target: Targets,
        seconds: Duration,
        jitter_s: Duration = 0.0,
        *,
        peers: Targets = (),
        direction: Direction = "both",
        for_s: Duration | None = None,
    ) -> FaultHandle:
        """Delay messages between the target and its peers, which are all others by default.

        A call with only ``target`` and ``seconds`` replaces an earlier such call on that target.
        """
        seconds, jitter_s = seconds_of(seconds), seconds_of(jitter_s)
        fault = kinds.Delay(target, seconds, jitter_s, peers=peers, direction=direction)
        if for_s is None and fault == kinds.Delay(target, seconds):
            return self._replace_delay(fault)
        return self.inject(fault, for_s)

    def _replace_delay(self, fault: kinds.Delay) -> FaultHandle:
        """Inject a delay in place of the last one set on the same targets; 0 only removes that."""
        handle = self.inject(fault)
        for earlier in self._delays.values():
            # A fault on pods gains their successors, so its targets alone do not identify it.
            if earlier.targets == handle.targets or (
                handle.targets[0].startswith("pod/")
                and getattr(earlier.fault, "targets", ()) == fault.targets
                and set(handle.targets) <= set(earlier.targets)
            ):
                earlier.heal()
        self._delays[handle.targets] = handle
        if not fault.delay_s:
            handle.is_counted = False
            handle.heal()
        return handle

    # API

    @property
    def hits(self) -> tuple[FaultHit, ...]:
        """The latest requests and events that API rules affected, oldest first."""
        return self._api.hits

    # State

    @checked
    def is_up(self, machine: str) -> bool:
        """Test whether ``master/NUMBER`` or ``node/NAME`` exists and runs."""
        found = self.machines.get(machine)
        if found is None and not re.fullmatch(r"master/[0-9]+|node/[^*?,\[]+", machine):
            hint = did_you_mean(machine, self.machines)
            raise ValueError(f"machine takes master/NUMBER or node/NAME, not {machine!r}{hint}")
        return found is not None and found.supervisor is not None

    @property
    def troubles(self) -> list[str]:
        """Messages about the store members whose last attempt to use their disk failed."""
        return [machine.trouble for machine in self.machines.values() if machine.trouble]

    @property
    def partitions(self) -> tuple[tuple[tuple[str, ...], ...], ...]:
        """The active network partitions, each as the groups of targets that it separates."""
        return tuple(h.groups for h in self.active if isinstance(h.fault, kinds.Partition))

    @checked
    def between(self, one: str, other: str) -> tuple[float, float]:
        """Return the injected loss probability and mean delay (seconds) from ``one`` to ``other``.

        Both are names of machines or actors.
        """
        cut, quality = link_state(self._active_in_group("network"), one, other)
        return (1.0, 0.0) if cut else (quality.loss, sum(quality.delay_s) / 2)

    def crash_loops(self, count: int) -> dict[str, str]:
        """Return the last error of each actor that has crashed at least ``count`` times.

        Injected crashes do not count.
        """
        found = self._root.crash_loops(count)
        for machine in self.machines.values():
            if machine.supervisor is not None:
                found |= machine.supervisor.crash_loops(count)
        return found

    def disk_replaced(self, master: int) -> None:
        """Heal the faults that rebuilding a master's store member repairs.

        These are bit rot, disk loss, and a kill of the store member.
        """
        for handle in self.active:
            if isinstance(handle.fault, ERASING):
                handle.discard(f"master/{master}", f"store/{master}")
            elif isinstance(handle.fault, kinds.Kill):
                handle.discard(f"store/{master}")
        self._apply_group("disk")
        self._apply_group("process")
