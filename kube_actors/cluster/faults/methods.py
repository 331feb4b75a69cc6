"""``Faults``: the methods of faults that need more than ``inject``, and the chaos verbs."""

import logging
import re
from collections.abc import Sequence

import kube_actors.faults as kinds
from kube_actors._base.near_miss import did_you_mean
from kube_actors.actor import MemoryNetwork, Supervisor, log_event
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.cluster.faults.derived import DerivedMethods, Targets
from kube_actors.cluster.faults.disks import ERASING
from kube_actors.cluster.faults.handle import AddedRules, FaultHandle
from kube_actors.cluster.faults.injector import Injector
from kube_actors.cluster.faults.links import link_state
from kube_actors.cluster.faults.machines import Machine, machine_of
from kube_actors.faults import (
    Direction,
    FaultHit,
    FaultRule,
    Target,
    UnknownTarget,
    select,
)
from kube_actors.serialization import Duration, checked, in_unit, seconds_of

_log = logging.getLogger(__name__)

TARGETED_VERBS = ("kill", "revive", "crash", "pause", "resume", "shutdown")
"""The verbs that take only targets."""

VERBS = (*TARGETED_VERBS, "partition", "lose", "delay", "heal")


class Faults(Injector, DerivedMethods[FaultHandle]):
    """The fault injector of a cluster.

    Each method that is named after a fault injects it as ``inject`` does, and returns its handle.
    A target is a selector or a list of them; ``kube_actors.faults`` describes both. The other
    arguments are ``for_s`` and the fields that the fault reference lists.
    """

    def __init__(self, root: Supervisor, network: MemoryNetwork, api: FaultRuleSet) -> None:
        super().__init__(root, network, api)
        self._settings: dict[tuple[str, tuple[str, ...]], FaultHandle] = {}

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
        self._derive("process")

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
    def lose(self, target: Targets, probability: float | str) -> FaultHandle:
        """Drop the target's messages with the given probability.

        Unlike ``loss``, this replaces an earlier ``lose`` on the same target instead of adding to
        it.
        """
        share = in_unit(probability, "share", "probability")
        return self._set(kinds.Loss(target, share), share)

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
            return self._set(fault, seconds)
        return self.inject(fault, for_s)

    def _set(self, fault: kinds.LinkFault, amount: float) -> FaultHandle:
        """Inject a fault in place of the last one set on the same targets; 0 only removes that."""
        handle = self.inject(fault)
        key = (fault.name, handle.targets)
        for (name, _), earlier in self._settings.items():
            # A fault on pods gains their successors, so its targets alone do not identify it.
            is_same = earlier.targets == handle.targets or (
                handle.targets[0].startswith("pod/")
                and getattr(earlier.fault, "targets", ()) == fault.targets
                and set(handle.targets) <= set(earlier.targets)
            )
            if name == fault.name and is_same:
                earlier.heal()
        self._settings[key] = handle
        if not amount:
            handle.is_counted = False
            handle.heal()
        return handle

    # API

    @checked
    def add(self, *rules: FaultRule) -> AddedRules:
        """Add fault rules for the API's HTTP clients; the cluster's components are not affected.

        Raises ValueError, and adds none, for a name that is taken or an invalid label selector.
        A filter that can match nothing gets a warning.
        """
        self._check_running()
        return AddedRules(self._api, self._api.add(*rules))

    @property
    def hits(self) -> tuple[FaultHit, ...]:
        """The latest requests and events that API rules affected, oldest first."""
        return self._api.hits

    # Verbs by name

    @checked
    def carry_out(self, verb: str, groups: Sequence[Sequence[str]]) -> None:
        """Inject or heal a fault by the name of a chaos action, such as "kill" or "heal".

        ``VERBS`` lists the actions. If this raises, nothing has changed.

        Raises:
            ValueError: The verb is unknown or lacks its arguments.
            UnknownTarget: A selector matches nothing.
        """
        targets = [",".join(group) for group in groups]
        if verb == "heal" and not groups:
            self.heal()
        elif verb == "partition" and groups:
            self.partition(*targets)
        elif verb in ("lose", "delay"):
            if len(groups) != 2 or not re.fullmatch(r"\d*\.?\d+(%|[a-z][\w.]*)?", targets[1]):
                raise ValueError("use lose TARGET PROBABILITY, or delay TARGET SECONDS")
            text, unit = targets[1], "s" if verb == "delay" else "share"
            amount = float(in_unit(text, unit) if text.strip("0123456789.") else text)
            for name in self._select(kinds.Partition(targets[0]), targets[:1]):
                getattr(self, verb)(name, amount)
        elif verb in TARGETED_VERBS and groups:
            getattr(self, verb)(targets)
        else:
            raise ValueError(
                f"use {'|'.join(TARGETED_VERBS)}|partition TARGET…, lose TARGET PROBABILITY, "
                "delay TARGET SECONDS, or heal without a target"
            )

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
        cut, quality = link_state(self._of_group("network"), one, other)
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
        self._derive("disk")
        self._derive("process")
