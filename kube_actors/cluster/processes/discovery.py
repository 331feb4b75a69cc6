"""Master discovery: masters announce their addresses, and nodes connect to all of them.

A node listens on no port, so a master that is not in its ``--join`` list could not reach it for
logs or exec. A node accepts announcements only over its authenticated connections to masters.
"""

from collections.abc import Callable, Iterable

import anyio
from attrs import evolve

from kube_actors.actor import Actor, Address, TcpNetwork, message
from kube_actors.client import ServerList
from kube_actors.cluster.processes.join import Endpoint, Join

POLL_S = 0.5
_POLLS_PER_REPEAT = 20
"""Announcements may be lost, so they are repeated even if nothing has changed."""


@message("masters.address")
class MasterAddress:
    """A master's name and number, and where other processes connect to it."""

    name: str
    number: int
    host: str
    port: int


@message("masters.announcement")
class Announcement:
    """The masters that the master ``sender`` knows from its Raft membership."""

    sender: str
    masters: tuple[MasterAddress, ...]


def discovery_address(node: str) -> Address:
    """Return the actor address at which a node receives announcements."""
    return Address(f"client/{node}/masters")


def _endpoints(masters: Iterable[MasterAddress], own_name: str) -> dict[str, Endpoint]:
    return {
        master.name: (master.host, master.port) for master in masters if master.name != own_name
    }


async def run_announcer(
    actor: Actor, network: TcpNetwork, masters: Callable[[], tuple[MasterAddress, ...]]
) -> None:
    """On a master, connect to the other masters and announce them to the nodes, until cancelled."""
    while True:
        announced: dict[Address, Announcement] = {}
        for _ in range(_POLLS_PER_REPEAT):
            announcement = Announcement(network.name, masters())
            network.discover(_endpoints(announcement.masters, network.name))
            nodes = list(filter(network.knows, map(discovery_address, network.connected)))
            for node in nodes:
                if announcement.masters and announced.get(node) != announcement:
                    actor.tell(node, announcement)
            announced = dict.fromkeys(nodes, announcement)
            await anyio.sleep(POLL_S)


class KnownMasters:
    """The masters that a node knows: those of ``--join``, and those that were announced since.

    ``apiservers`` is the list that the node's API clients share.
    """

    def __init__(self, join: Join, node_number: int) -> None:
        self.join = evolve(join, admitted=set())
        numbers = list(join.places)
        first = node_number % len(numbers)
        self.apiservers = ServerList(map(_apiserver, (*numbers[first:], *numbers[:first])))

    async def follow(self, actor: Actor, network: TcpNetwork) -> None:
        """Apply the announcements that ``actor`` receives, until cancelled."""
        latest: dict[str, Announcement] = {}
        while True:
            announcement = (await actor.receive()).message
            if not isinstance(announcement, Announcement):
                continue
            # A master's view may lag, so a name is dropped only when no connected master has it.
            latest = {name: latest[name] for name in network.connected if name in latest}
            latest[announcement.sender] = announcement
            masters = [master for known in latest.values() for master in known.masters]
            announced = _endpoints(masters, network.name)
            self.join.admitted.clear()
            self.join.admitted.update(announced)
            network.discover(announced)
            for master in masters:
                if _apiserver(master.number) not in self.apiservers:
                    self.apiservers.append(_apiserver(master.number))


def _apiserver(number: int) -> Address:
    return Address(f"apiserver/{number}")
