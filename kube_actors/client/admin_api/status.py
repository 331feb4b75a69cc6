"""Cluster status (store, masters and nodes), as printed by ``kube-actors status -o json``."""

from collections.abc import Mapping
from typing import Any, Final

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.serialization import StrictConverter

_STATUS: Final = StrictConverter(camel=True, omit_defaults=True)
_NAMES_SHOWN_MAX: Final = 6


@frozen
class MemberState:
    """The last status of a store member. If ``answers`` is False, its numbers are None.

    ``leader`` is the number of the master that this member believes to be leading; 0 for none.
    A ``learner`` has been added, and does not vote until it has caught up.
    """

    answers: bool
    leader: int | None = None
    term: int | None = None
    commit: int | None = None
    applied: int | None = None
    revision: int | None = None
    answering: int | None = None
    members: int | None = None
    read_only: bool | None = None
    learner: bool = False


@frozen
class StoreState:
    """The status of the store and of its members, which are keyed by master number.

    ``engine`` is True if an external store replaces the embedded Raft group. ``quorum`` names the
    quorum system, unless it is the majority. ``alarms`` has the kinds of the active alarms.
    """

    members: Mapping[str, MemberState]
    leader: int
    read_only: bool
    engine: bool
    quorum: str = ""
    alarms: tuple[str, ...] = ()

    @property
    def voters(self) -> dict[str, MemberState]:
        """The members that are not learners."""
        return {number: member for number, member in self.members.items() if not member.learner}

    @property
    def without_majority(self) -> bool:
        """True if the store is read-only, or if no majority of its members responds.

        This can be true before the members themselves notice that they have lost the quorum.
        """
        answering = sum(member.answers for member in self.voters.values())
        return self.read_only or (not self.quorum and answering <= len(self.voters) // 2)


@frozen
class MasterState:
    """A master's status.

    ``trouble`` is its current error, or "". ``name`` is the name of its process. ``serves`` is
    False if its API server is known not to respond.
    """

    up: bool
    actors: tuple[str, ...]
    trouble: str
    name: str | None = None
    serves: bool = True

    def has(self, part: str, master: str) -> bool:
        """Check whether a component, such as "apiserver" or "scheduler", is working on this master.

        ``part`` is the component, and ``master`` this master's name, such as ``master/2``. If the
        master's actors are unknown, as for another process, they are assumed to be running.
        """
        runs = not self.actors or master.replace("master", part) in self.actors
        return runs and (self.serves or part != "apiserver")


@frozen
class NodeState:
    """A node's status.

    ``up`` is True if the node is running, whatever its ``Ready`` condition says. ``why`` is that
    condition's message while it is not true. An ``outdated`` node has not caught up with a restore
    of the store, so its condition is the snapshot's. A ``disconnected`` node is a process of its
    own that has no connection to the master that reports.
    """

    ready: bool
    up: bool
    unschedulable: bool
    why: str = ""
    outdated: bool = False
    disconnected: bool = False


@frozen
class ClusterStatus:
    """The cluster's status. ``masters`` is keyed by ``master/NUMBER``, ``nodes`` by name.

    ``dns`` is the address and port of cluster DNS, or "". ``partitions`` lists the injected
    partitions that are still active, each as its groups of target names. ``faults`` describes
    every active fault, by id.
    """

    store: StoreState
    masters: Mapping[str, MasterState]
    nodes: Mapping[str, NodeState]
    dns: str = ""
    partitions: tuple[tuple[tuple[str, ...], ...], ...] = ()
    faults: Mapping[str, str] = field(factory=dict)

    @property
    def silent_parts(self) -> list[str]:
        """The control-plane components that are not working although their master is up.

        Each is named by component and master number, such as ``apiserver/2``.
        """
        return [
            name.replace("master", part)
            for name, master in self.masters.items()
            for part in ("apiserver", "controllers", "scheduler")
            if master.up and not master.has(part, name)
        ]

    @property
    def headline(self) -> str:
        """The cluster's health in one line, which begins with healthy, DEGRADED or READ-ONLY.

        The ``status`` command, ``top``, ``trace`` and the dashboard all show this verdict.
        """
        verdict, text = (_engine_health if self.store.engine else _raft_health)(self.store)
        if verdict == "healthy" and (problems := self._problems()):
            verdict, text = "DEGRADED", f"{text}, but {' and '.join(problems)}"
        count = len(self.faults)
        if count:
            text += f"; {count} active {'faults' if count > 1 else 'fault'}"
        return f"{verdict}: {text}"

    def _problems(self) -> list[str]:
        groups: dict[str, list[str]] = {}
        for number, member in self.store.members.items():
            if member.read_only or member.learner:
                groups.setdefault(_why_read_only(member), []).append(f"store/{number}")
        ready = {f"node/{name}": node for name, node in self.nodes.items() if node.ready}
        groups |= {
            "unreachable": self.silent_parts,
            "not Ready": [f"node/{name}" for name, node in self.nodes.items() if not node.ready],
            "not connected": [name for name, node in ready.items() if node.disconnected],
            "not heard from since the restore": [
                name for name, node in ready.items() if node.outdated and not node.disconnected
            ],
        }
        problems = [f"{_listed(names)} {problem}" for problem, names in groups.items() if names]
        return [*problems, *map(_alarm_text, self.store.alarms)]

    @classmethod
    def read(cls, plain: object) -> "ClusterStatus":
        """Decode a status from JSON data. Raises Malformed."""
        if isinstance(plain, dict):
            plain = {key: value for key, value in plain.items() if key != "health"}
        return _STATUS.read(cls, plain)

    def plain(self) -> dict[str, Any]:
        """Return the status as JSON data: ``health`` is the headline, and defaults are omitted."""
        return {"health": self.headline, **_STATUS.write(self)}


def _alarm_text(kind: str) -> str:
    return f"the alarm {kind} blocks writes (see `kube-actors store alarms`)"


def _why_read_only(member: MemberState) -> str:
    if member.learner or member.members == 0:
        return "still joining"
    if not member.leader and (member.answering or 0) > (member.members or 0) // 2:
        return "without a leader"
    return "cut off from the majority"


def _listed(names: list[str]) -> str:
    more = len(names) - _NAMES_SHOWN_MAX
    return ", ".join(names[:_NAMES_SHOWN_MAX]) + (f" and {more} more" if more > 0 else "")


def _raft_health(store: StoreState) -> tuple[str, str]:
    members = store.voters
    silent = [f"store/{number}" for number, member in members.items() if not member.answers]
    answering, majority = len(members) - len(silent), len(members) // 2 + 1
    count = f"{answering} of {len(members)} store members respond"
    if store.without_majority and store.quorum:
        return "READ-ONLY", f"{count}; writes are rejected without a quorum ({store.quorum})"
    if store.without_majority:
        why = " but there is no leader" if answering >= majority else ""
        effect = "reads may be stale, writes are rejected until a majority is back"
        return "READ-ONLY", f"{count}{why}; {effect}"
    leader = f"store/{store.leader}"
    known = str(store.leader) in members and leader not in silent
    text = f"{leader} leads, {count}" if known else f"no leader yet, {count}"
    if not silent:
        return "healthy", text
    if store.quorum:
        return "DEGRADED", f"{text} ({', '.join(silent)} unreachable); {store.quorum}"
    writable = sum(member.answers and not member.read_only for member in members.values())
    spare = max(writable - majority, 0) or "no"
    return "DEGRADED", f"{text} ({', '.join(silent)} unreachable); {spare} more may fail"


def _engine_health(store: StoreState) -> tuple[str, str]:
    """Judge an external store by the masters that reach it; its own members are not visible."""
    answering, masters = sum(each.answers for each in store.members.values()), len(store.members)
    if store.read_only:
        text = "has no leader" if answering else "is unreachable"
        return "READ-ONLY", f"the external store {text}; reads may be stale, writes are rejected"
    text = f"{answering} of {masters} masters reach the external store, which has a leader"
    return "healthy" if answering == masters else "DEGRADED", text
