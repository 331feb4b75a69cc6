"""Membership of a multi-process cluster: the masters' names, numbers and addresses. No I/O."""

from collections.abc import Sequence

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.cluster.address_rules import node_may_reach, node_of
from kube_actors.cluster.config.cluster import MASTER_COUNTS, master_count_error
from kube_actors.cluster.config.validators import InvalidConfig

Endpoint = tuple[str, int]


@frozen
class Join:
    """The masters of a multi-process cluster and their addresses, as given with ``--join``.

    Every process is given the same list, in any order. An initial member's number is its index
    among the sorted names, so all agree without communicating. ``numbers`` holds the numbers that
    the Raft group assigned to later members. ``admitted`` holds masters that the group knows but
    this process was not given; each process updates them in a copy of its own.
    """

    masters: dict[str, Endpoint]
    numbers: dict[str, int] = attrs.field(factory=dict)
    admitted: set[str] = attrs.field(factory=set)

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the masters in ``--join``, sorted."""
        return tuple(sorted(self.masters))

    @property
    def founders(self) -> tuple[str, ...]:
        """The initial members (those without an assigned number), sorted."""
        return tuple(name for name in self.names if name not in self.numbers)

    @property
    def places(self) -> dict[int, str]:
        """The masters' names, keyed and sorted by master number."""
        return dict(sorted((self.number(name), name) for name in self.names))

    def is_master(self, name: str) -> bool:
        """Check whether ``name`` is a master: listed in ``--join``, or admitted since."""
        return name in self.masters or name in self.admitted

    def number(self, name: str) -> int:
        """Return a master's number, from 1; raises InvalidConfig for an unknown name."""
        if name not in self.masters:
            raise InvalidConfig(
                f"{name!r} is not among the masters {', '.join(self.names)}: "
                f"add --join {name}=HOST:PORT to every master, or correct --name"
            )
        return self.numbers.get(name) or self.founders.index(name) + 1

    def renumbered(self, name: str, size: int) -> dict[int, str]:
        """Propose ``places`` for a group that is restored with ``size`` members, ``name`` included.

        Masters keep their numbers where possible, because they may have started with them already.
        The list does not say which masters were replaced, so the last initial ones are left out.
        """
        ranked = sorted(self.names, key=lambda each: (each != name, each not in self.numbers))
        chosen = {number: who for number, who in self.places.items() if who in ranked[:size]}
        vacant = (number for number in range(1, size + 1) if number not in chosen)
        places = {n if n <= size else next(vacant): who for n, who in chosen.items()}
        return dict(sorted(places.items()))

    def may_hold(self, name: str, address: str) -> bool:
        """Check whether the process ``name`` may register an actor address.

        A master may register any. Other processes may register only node addresses with their name.
        """
        return self.is_master(name) or node_of(address) == name

    def may_send(self, name: str, source: str, target: str) -> bool:
        """Check whether the process ``name`` may send as ``source`` to ``target``.

        A master may send anything. A node may send only as itself, and not to the store.
        """
        return self.is_master(name) or (node_may_reach(target) and self.may_hold(name, source))

    def node_of(self, address: str) -> str:
        """Return the name of the node that an actor address belongs to, or "" for a master's."""
        name = node_of(address)
        return "" if self.is_master(name) else name

    def others(self, name: str) -> dict[str, Endpoint]:
        """Return the host and port of every master except ``name``, keyed by master name."""
        return {each: self.masters[each] for each in self.names if each != name}


def parse_join(given: Sequence[str]) -> Join:
    """Parse ``NAME[@NUMBER]=HOST:PORT`` strings; raises InvalidConfig naming the bad one."""
    masters: dict[str, Endpoint] = {}
    numbers: dict[str, int] = {}
    for text in given:
        who, equals, where = text.partition("=")
        name, at, number = who.partition("@")
        if not equals or not name:
            raise InvalidConfig(f"--join takes NAME=HOST:PORT, not {text!r}")
        if at:
            if not number.isascii() or not number.isdecimal() or int(number) < 1:
                raise InvalidConfig(
                    f"--join {text}: @ must be followed by the number that `kube-actors store "
                    "add` gave"
                )
            numbers[name] = int(number)
        if name in masters:
            raise InvalidConfig(f"--join names {name} twice: every master has one address")
        endpoint = parse_endpoint(where, f"--join {text}")
        if endpoint[1] == 0:
            raise InvalidConfig(f"--join {text}: the others must know the port, so it cannot be 0")
        masters[name] = endpoint
    if len(set(masters.values())) < len(masters):
        raise InvalidConfig("two masters have the same address in --join: give each its own")
    join = Join(masters, numbers)
    if not numbers and len(masters) not in MASTER_COUNTS:
        raise InvalidConfig(master_count_error(len(masters)))
    if len(join.places) < len(masters):
        raise InvalidConfig("two masters have the same number in --join: `store members` has them")
    return join


def parse_endpoint(text: str, what: str) -> Endpoint:
    """Read ``HOST:PORT``; an IPv6 address stands in brackets. Raises InvalidConfig."""
    host, colon, port = text.rpartition(":")
    if not colon or not host or not port.isascii() or not port.isdecimal() or int(port) > 65535:
        raise InvalidConfig(f"{what}: expected HOST:PORT, not {text!r}")
    return host.removeprefix("[").removesuffix("]"), int(port)
