"""The client that writes unique values and reads them back, using the ``--client`` file."""

from collections import deque
from collections.abc import Callable, Sequence
from itertools import count

import anyio

from kube_actors.chaos.plan import READY, REQUEST_S, Objects, name_of, pods_by_workload, state_of
from kube_actors.chaos.record import TIMED_OUT, Rejection
from kube_actors.chaos.run.clients.copies import START_S, MakeCopy
from kube_actors.chaos.run.clients.writer import READ_S, WRITE_S, WRITERS


class FileClient:
    """Calls ``write`` and ``read`` of a client file, in several writer processes and one reader.

    The writers keep their connections. Writes are sent both at a steady rate and in bursts. While
    the writes of a burst hang, extra processes send the steady writes. Otherwise the measured
    outage would last until those writes time out.
    """

    reads_all = True

    def __init__(self, make_copy: MakeCopy, objects: Callable[[], Objects]) -> None:
        self._new = (make_copy(f"client/{number}") for number in count(1))
        self._idle = deque(next(self._new) for _ in range(WRITERS))
        self._free = anyio.Semaphore(WRITERS)
        self._reader, self._objects = make_copy("client/reader"), objects
        self._has_written = False
        self._stores: set[str] = set()
        """The workloads whose pods ``read_member`` can read."""

    async def prepare(self) -> Rejection | None:
        """Call the client file's ``setup`` function."""
        reply = await self._reader.call("setup", (), START_S)
        return reply if isinstance(reply, Rejection) else None

    async def find_replicas(self) -> dict[str, Rejection]:
        """Find the workloads whose pods answer the client file's ``read_member`` function.

        Returns why each other workload could not be read.
        """
        unread: dict[str, Rejection] = {}
        for workload, pods in pods_by_workload(self._objects()).items():
            for address in filter(None, (pod["status"].get("podIP") for pod in pods)):
                if workload in self._stores:
                    break
                reply = await self._reader.call("read_member", (address,), READ_S)
                if isinstance(reply, Rejection):
                    unread[workload] = reply
                elif reply.get("missing"):
                    return {}
                else:
                    self._stores.add(workload)
        return {name: why for name, why in unread.items() if name not in self._stores}

    async def write(self, value: str) -> Rejection | None:
        """Write a value once a writer process is free; return a timeout if none becomes free."""
        with anyio.move_on_after(REQUEST_S) as waiting:
            await self._free.acquire()
        if waiting.cancelled_caught:
            return Rejection(
                TIMED_OUT, "all processes of the client file were busy with earlier writes"
            )
        try:
            return await self.write_now(value)
        finally:
            self._free.release()

    async def write_now(self, value: str) -> Rejection | None:
        """Write a value at once, with the longest-idle writer process, or else with a new one."""
        copy = self._idle.popleft() if self._idle else next(self._new)
        self._has_written = True
        try:
            reply = await copy.call("write", (value,), WRITE_S)
        finally:
            self._idle.append(copy)
        return reply if isinstance(reply, Rejection) else None

    def replicas(self) -> list[str]:
        """Return the pods to read with the client file's ``read_member`` after the faults.

        The list begins with "", which stands for the file's ordinary ``read``.
        """
        return ["", *self._addresses()]

    def _addresses(self) -> dict[str, str]:
        grouped = pods_by_workload(self._objects())
        pods = (pod for name in sorted(self._stores) for pod in grouped.get(name, ()))
        return {name_of(p): p["status"]["podIP"] for p in pods if state_of(p).state == READY}

    async def read(self, replica: str, values: Sequence[str], *, anew: bool) -> bytes | Rejection:
        """Read all values. With ``anew``, reload the client file to get new connections."""
        address = self._addresses().get(replica)
        if replica and not address:
            return Rejection("found the target pod not ready")
        # Use a new process, since a library may keep its connections when the file is reloaded.
        if anew and self._has_written:
            self._has_written = False
            await self._reader.end()
        function, arguments = ("read_member", [address]) if replica else ("read", [])
        reply = await self._reader.call(function, arguments, READ_S, reload=anew and not replica)
        if isinstance(reply, Rejection):
            return reply
        return "\n".join(reply["values"]).encode(errors="replace")
