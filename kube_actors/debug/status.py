"""The status of a cluster: store, masters and nodes, as ``kube-actors status -o json`` says."""

from collections.abc import Mapping
from typing import Any, Final

from attrs import frozen

from kube_actors.serialization import Boundary

_STATUS: Final = Boundary(camel=True, omit_defaults=True)


@frozen
class MemberState:
    """What a member of the store said last; all but ``answers`` is None while it is silent.

    ``leader`` is the place of the master whose member leads by what this one knows, 0 for none.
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


@frozen
class StoreState:
    """``members`` by their master's number; ``engine``: the store is not the embedded group."""

    members: Mapping[str, MemberState]
    leader: int
    read_only: bool
    engine: bool

    @property
    def without_majority(self) -> bool:
        """Whether it is read-only, also in the moment before its members have noticed."""
        answering = sum(member.answers for member in self.members.values())
        return self.read_only or answering <= len(self.members) // 2


@frozen
class MasterState:
    """``trouble`` says what holds it back, "" for nothing; ``name`` is that of its process.

    ``serves``: its API server answers now, as far as anybody asked.
    """

    up: bool
    actors: tuple[str, ...]
    trouble: str
    name: str | None = None
    serves: bool = True

    def has(self, part: str, master: str) -> bool:
        """Whether this part of it works; one process does not know the actors of another."""
        runs = not self.actors or master.replace("master", part) in self.actors
        return runs and (self.serves or part != "apiserver")


@frozen
class NodeState:
    """``up``: what runs the node is there, whatever its ``Ready`` condition says.

    ``why`` is what that condition tells while it is not true.
    """

    ready: bool
    up: bool
    unschedulable: bool
    why: str = ""


@frozen
class ClusterStatus:
    """``masters`` by ``master/NUMBER``, ``nodes`` by name.

    ``dns`` is the address and port where the cluster's names are answered, "" for nowhere.
    ``partitions`` were made on purpose and are not healed: the sides of each, as they were named.
    """

    store: StoreState
    masters: Mapping[str, MasterState]
    nodes: Mapping[str, NodeState]
    dns: str = ""
    partitions: tuple[tuple[tuple[str, ...], ...], ...] = ()

    @property
    def silent_parts(self) -> list[str]:
        """Parts of masters that are up, yet do not answer: ``apiserver/2``."""
        return [
            name.replace("master", part)
            for name, master in self.masters.items()
            for part in ("apiserver", "controllers", "scheduler")
            if master.up and not master.has(part, name)
        ]

    @classmethod
    def read(cls, plain: object) -> "ClusterStatus":
        """Read it from plain JSON data; raises Malformed."""
        return _STATUS.read(cls, plain)

    def plain(self) -> dict[str, Any]:
        """Return it as plain JSON data, without what is None."""
        written: dict[str, Any] = _STATUS.write(self)
        return written
