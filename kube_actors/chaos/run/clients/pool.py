"""The client processes of a workload, and their assignment to the data store's pods."""

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

import anyio
from attrs import define

from kube_actors.chaos.plan import Objects, name_of, pods_by_workload
from kube_actors.chaos.record import Rejection
from kube_actors.chaos.run.clients.copies import Copy, MakeCopy

_CLIENTS: Final = 6
"""The number of clients: two for each member of a group of three."""
_CLIENTS_MAX: Final = 10


class Member(NamedTuple):
    """A pod of the data store under test, and its IP address."""

    pod: str
    address: str


UNBOUND: Final = Member("", "")


@define(eq=False)
class Client:
    """A client process, which runs one operation at a time.

    Attributes:
        member: The data store pod that the client last used.
        idle: While the client is in use, an event that is set when it no longer is.
    """

    number: int
    copy: Copy
    member: str = ""
    idle: anyio.Event | None = None
    rejection: Rejection | None = None
    reconnects: bool = False

    @contextmanager
    def in_use(self) -> Iterator[None]:
        """Keep other tasks from using this client inside a ``with`` block."""
        idle = self.idle = anyio.Event()
        try:
            yield
        finally:
            self.idle = None
            idle.set()


class ClientPool:
    """The client processes of one installation, which keep their connections from run to run.

    The data store's pods are looked up for each operation, since faults replace pods.

    Attributes:
        clients: All clients, including those that were added while the others hung.
        regulars: The clients that take part in bursts.
        stores: The workloads over whose pods the clients are spread.
        answering_at_first: The number of members that answered before any fault.
    """

    def __init__(self, make_copy: MakeCopy, objects: Callable[[], Objects]) -> None:
        self._make_copy, self._objects = make_copy, objects
        self._turn = 0
        self.clients: list[Client] = []
        self.regulars = [self.add() for _ in range(_CLIENTS)]
        self.stores: list[str] = []
        self.answering_at_first = 0

    def add(self) -> Client:
        """Add a client. Its process starts with its first call."""
        number = len(self.clients) + 1
        self.clients.append(Client(number, self._make_copy(f"client/{number}")))
        return self.clients[-1]

    def cover_members(self) -> None:
        """Add regular clients, up to a limit, until each member of the store has a client."""
        while len(self.regulars) < min(len(self.pods_of(self.stores)), _CLIENTS_MAX):
            self.regulars.append(self.add())

    def free_client(self, tried: Collection[str], reserved: Collection[Client]) -> Client | None:
        """Return the next idle client that is not ``reserved``, and whose pod was not ``tried``."""
        self._turn += 1
        first = self._turn % len(self.clients)
        in_turn = (*self.clients[first:], *self.clients[:first])
        free = (each for each in in_turn if not each.idle and each not in reserved)
        return next((each for each in free if self.member_of(each).pod not in tried), None)

    def workloads(self) -> list[str]:
        """Return all workloads of the application."""
        return list(pods_by_workload(self._objects()))

    def pods_of(self, workloads: Iterable[str]) -> list[Member]:
        """Return the running pods of ``workloads`` that have an IP address, ready or not."""
        grouped = pods_by_workload(self._objects())
        pods = (pod for name in workloads for pod in grouped.get(name, ()))
        running = (pod for pod in pods if pod["status"].get("phase") == "Running")
        found = (Member(name_of(pod), pod["status"].get("podIP", "")) for pod in running)
        return sorted(member for member in found if member.address)

    def member_of(self, client: Client) -> Member:
        """Return the pod that a client connects to; ``UNBOUND`` if the store has no known pod."""
        members = self.pods_of(self.stores) if self.stores else []
        return members[(client.number - 1) % len(members)] if members else UNBOUND

    def members_in_use(self) -> set[str]:
        """Return the pods that the regular clients connect to."""
        return {self.member_of(client).pod for client in self.regulars}
