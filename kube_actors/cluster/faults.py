"""What can be broken on purpose, by name: kill, pause, crash and cut off any part of a cluster.

A target is an actor (``store/1``, ``kubelet/node-2``), a whole machine (``master/2``,
``node/node-2``) or ``leader``, the store member that leads now. A killed part stays down until it
is revived or everything is healed. The verbs' names are those of the fault-injection literature.
"""

import re
from collections.abc import Callable, Sequence
from functools import partial

import attrs

from kube_actors.actor import MemoryNetwork, State, Supervisor
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.debug import FaultHit, FaultRule

TARGETED_VERBS = ("kill", "revive", "crash", "pause", "resume", "shutdown")
"""The verbs that act on one target at a time; the others act on links, or on everything."""

VERBS = (*TARGETED_VERBS, "partition", "lose", "delay", "heal")
_SOUND = (0.0, 0.0)


class UnknownTarget(KeyError):
    """No part of the cluster has this name; the message lists what has."""

    def __str__(self) -> str:
        # A KeyError would quote its sentence.
        return str(self.args[0])


@attrs.define
class Machine:
    """A master or a node: the supervisor of its actors while it is up.

    ``trouble`` is why its disk cannot be used, as said by the last attempt.
    """

    name: str
    supervisor: Supervisor | None = None
    trouble: str = ""
    shut_down: Callable[[Callable[[], None]], None] | None = None
    """Of a node that is up: ends its pods, and then calls what it is given."""

    def addresses(self) -> tuple[str, ...]:
        """The actors that belong there, killed ones too; none while it is down."""
        if self.supervisor is None:
            return ()
        return tuple(child.address for child in self.supervisor.statistics().children)

    def running(self) -> tuple[str, ...]:
        """The actors that run there now."""
        if self.supervisor is None:
            return ()
        children = self.supervisor.statistics().children
        return tuple(child.address for child in children if child.state is State.RUNNING)


class AddedRules:
    """Rules at the API's door that stand until ``heal``, or until the block that they open ends."""

    def __init__(self, book: FaultRuleSet, names: tuple[str, ...]) -> None:
        self._book = book
        self.names = names

    def __enter__(self) -> "AddedRules":
        return self

    def __exit__(self, *_: object) -> None:
        self.heal()

    @property
    def hits(self) -> tuple[FaultHit, ...]:
        """What these rules struck, the oldest first."""
        return tuple(hit for hit in self._book.hits if hit.rule in self.names)

    def heal(self) -> None:
        """End those that still stand."""
        self._book.heal(name for name in self.names if name in self._book.standing)


class Faults:
    """Acts on the supervisors, the network and the API's door of one cluster; every verb but
    ``shutdown`` is immediate.
    """

    def __init__(self, root: Supervisor, network: MemoryNetwork, api: FaultRuleSet) -> None:
        self._root = root
        self._network = network
        self._api = api
        self.machines: dict[str, Machine] = {}
        self._killed: dict[str, None] = {}
        self._paused: dict[str, None] = {}
        self.partitions: tuple[tuple[tuple[str, ...], ...], ...] = ()
        self._impaired: dict[str, tuple[float, float]] = {}
        self.links_changed: Callable[[], None] = lambda: None

    def is_up(self, machine: str) -> bool:
        """Whether a machine, by ``master/NUMBER`` or ``node/NAME``, is there and runs."""
        found = self.machines.get(machine)
        return found is not None and found.supervisor is not None

    @property
    def troubles(self) -> list[str]:
        """Why store members cannot use their disks, as said by each last attempt."""
        return [machine.trouble for machine in self.machines.values() if machine.trouble]

    def add(self, *rules: FaultRule) -> AddedRules:
        """Let rules strike what HTTP clients ask of the API, in a ``with`` block or until healed.

        ``Cluster.client`` and the cluster's own components are never struck. Raises ValueError, and
        adds none, for a name that another rule has and for labels that are no selector.
        """
        for each in (rule for rule in rules if not isinstance(rule, FaultRule)):
            raise TypeError(f"a rule is a FaultRule, as FaultRule('lose-answer'), not {each!r}")
        return AddedRules(self._api, self._api.add(*rules))

    @property
    def hits(self) -> tuple[FaultHit, ...]:
        """The last requests and events that rules struck, the oldest first."""
        return self._api.hits

    def crash_loops(self, count: int) -> dict[str, str]:
        """Return the last error of each part that has crashed by itself ``count`` times or more."""
        found = self._root.crash_loops(count)
        for machine in self.machines.values():
            if machine.supervisor is not None:
                found |= machine.supervisor.crash_loops(count)
        return found

    def carry_out(self, verb: str, groups: Sequence[Sequence[str]]) -> None:
        """Carry out a verb by its name: on each target in turn, or on groups of them.

        Raises ValueError on an unknown verb or missing targets, UnknownTarget on an unknown name.
        """
        if verb == "heal" and not groups:
            self.heal()
        elif verb == "partition" and groups:
            self.partition(*map(list, groups))
        elif verb in ("lose", "delay"):
            if len(groups) != 2 or not re.fullmatch(r"\d*\.?\d+", ",".join(groups[1])):
                raise ValueError("use lose TARGET PROBABILITY, or delay TARGET SECONDS")
            for name in groups[0]:
                getattr(self, verb)(name, float(groups[1][0]))
        elif verb in TARGETED_VERBS and groups:
            for name in (name for group in groups for name in group):
                getattr(self, verb)(name)
        else:
            raise ValueError(
                f"use {'|'.join(TARGETED_VERBS)}|partition TARGET…, or heal without a target"
            )

    def kill(self, target: str) -> None:
        """End it as a killed process or a machine without power; it stays down."""
        self._supervisor_of(target).kill(target)
        self._killed[target] = None

    def shutdown(self, target: str) -> None:
        """Have a node say that it goes, end its pods in good order, and stay down then.

        Raises ValueError for what is no node that is up.
        """
        self._supervisor_of(target)
        machine = self.machines.get(target)
        if machine is None or machine.shut_down is None:
            raise ValueError(
                f"only a node that is up shuts down, as node/NAME; kill takes {target}"
            )
        machine.shut_down(partial(self.kill, target))

    def revive(self, target: str) -> None:
        """Start a killed part again, with nothing but what it had stored."""
        self._supervisor_of(target).revive(target)
        self._killed.pop(target, None)

    def crash(self, target: str) -> None:
        """End it as by an exception: its supervisor starts it again."""
        self._supervisor_of(target).crash(target)

    def pause(self, target: str) -> None:
        """Hold all it receives and sends, as SIGSTOP does."""
        for address in self._addresses(target):
            self._supervisor_of(address).pause(address)
            self._paused[address] = None

    def resume(self, target: str) -> None:
        """Let what was paused go on with what has arrived meanwhile."""
        for address in self._addresses(target):
            self._supervisor_of(address).resume(address)
            self._paused.pop(address, None)

    def partition(self, *groups: "str | list[str]") -> None:
        """Cut every link between the groups, both ways; a lone target is cut from all the rest.

        A group is a target or a list of targets. Links inside a group stay, and so do those to
        whatever is in no group, unless there is only one group.
        """
        sets = [self._group(group) for group in groups]
        self.partitions += (tuple((g,) if isinstance(g, str) else tuple(g) for g in groups),)
        if len(sets) == 1:
            others = [a for a in self._everything() if a not in sets[0]]
            sets.append(tuple(others))
        for position, first in enumerate(sets):
            for second in sets[position + 1 :]:
                self._network.partition(first, second)
        self.links_changed()

    def lose(self, target: str, probability: float) -> None:
        """Lose so much of what goes between a target and all the rest, until it is healed.

        Raises ValueError for what is no probability.
        """
        self._impair(target, probability, self._impaired.get(target, _SOUND)[1])

    def delay(self, target: str, seconds: float) -> None:
        """Hold what goes between a target and all the rest so long, each way, until it is healed.

        Raises ValueError for what is no time.
        """
        self._impair(target, self._impaired.get(target, _SOUND)[0], seconds)

    def _impair(self, target: str, loss: float, delay_s: float) -> None:
        ours = self._addresses(target)
        others = tuple(each for each in self._everything() if each not in ours)
        for way in ((ours, others), (others, ours)):
            self._network.set_fault(*way, drop=loss, delay_s=(delay_s, delay_s))
        self._impaired[target] = (loss, delay_s)
        self.links_changed()

    def between(self, one: str, other: str) -> tuple[float, float]:
        """Say how much is lost between two machines, and how many seconds the rest is late."""
        for sides in self.partitions:
            where = {
                next((n for n, side in enumerate(sides) if each in side), -1)
                for each in (one, other)
            }
            if len(where) == 2 and (len(sides) == 1 or -1 not in where):
                return 1.0, 0.0
        loss, delay_s = map(max, self._impaired.get(one, _SOUND), self._impaired.get(other, _SOUND))
        return loss, delay_s

    def heal(self) -> None:
        """Mend every link, end rules at the door, resume what is paused, revive what was killed."""
        self._api.heal_all()
        self._network.heal()
        self.partitions, self._impaired = (), {}
        self.links_changed()
        for address in list(self._paused):
            self._paused.pop(address)
            supervisor = self._holding(address)
            if supervisor is not None:
                supervisor.resume(address)
        # Machines before their parts: a dead machine has no parts to revive.
        for target in sorted(self._killed, key=lambda t: t not in self.machines):
            self._killed.pop(target)
            supervisor = self._holding(target)
            if supervisor is not None:
                supervisor.revive(target)

    def targets(self) -> list[str]:
        """Return every name that a verb takes."""
        return sorted([*self.machines, *self._everything()])

    def _group(self, group: "str | list[str]") -> tuple[str, ...]:
        names = [group] if isinstance(group, str) else group
        return tuple(address for name in names for address in self._addresses(name))

    def _everything(self) -> list[str]:
        return [a for machine in self.machines.values() for a in machine.addresses()]

    def _addresses(self, target: str) -> tuple[str, ...]:
        machine = self.machines.get(target)
        if machine is not None:
            return machine.addresses()
        self._supervisor_of(target)
        return (target,)

    def _holding(self, target: str) -> Supervisor | None:
        if target in self._root:
            return self._root
        for machine in self.machines.values():
            if machine.supervisor is not None and target in machine.supervisor:
                return machine.supervisor
        return None

    def _supervisor_of(self, target: str) -> Supervisor:
        found = self._holding(target)
        if found is None:
            raise UnknownTarget(
                f"nothing here is called {target!r}: choose from {', '.join(self.targets())}"
            )
        return found
