"""Assigns test clients to the data store's pods, if the client file connects by pod address."""

from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from kube_actors.chaos.plan import Objects, name_of, pods_by_workload


class Member(NamedTuple):
    """A pod of the data store under test, and its IP address."""

    pod: str
    address: str


UNBOUND: Final = Member("", "")


class Members:
    """Looks up the data store's current pods for each operation, since faults replace pods.

    Attributes:
        stores: The workloads over whose pods the clients are spread.
    """

    def __init__(self, objects: Callable[[], Objects]) -> None:
        self._objects = objects
        self.stores: list[str] = []

    def workloads(self) -> list[str]:
        """Return all workloads of the application."""
        return list(pods_by_workload(self._objects()))

    def of_workloads(self, workloads: Iterable[str]) -> list[Member]:
        """Return the running pods of ``workloads`` that have an IP address, ready or not."""
        grouped = pods_by_workload(self._objects())
        pods = (pod for name in workloads for pod in grouped.get(name, ()))
        running = (pod for pod in pods if pod["status"].get("phase") == "Running")
        found = (Member(name_of(pod), pod["status"].get("podIP", "")) for pod in running)
        return sorted(member for member in found if member.address)

    def of_client(self, number: int) -> Member:
        """Return the data store pod that client ``number``, counted from 1, connects to.

        Returns ``UNBOUND`` if no pod of the store is known and running.
        """
        members = self.of_workloads(self.stores) if self.stores else []
        return members[(number - 1) % len(members)] if members else UNBOUND
