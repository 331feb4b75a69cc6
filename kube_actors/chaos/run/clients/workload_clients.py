"""Runs the concurrent clients of a workload such as registers, transactions, locks or a queue."""

from collections import deque
from collections.abc import Callable, Set
from random import Random
from typing import Final

import anyio
from attrs import evolve

from kube_actors.chaos.plan import ClientFile
from kube_actors.chaos.record import TIMED_OUT, NoFirstResponse, OperationHistory, Record, Rejection
from kube_actors.chaos.run.clients.calls import Answer, Opaque, WrongResult, call_of, is_read
from kube_actors.chaos.run.clients.copies import START_S, BrokenClient
from kube_actors.chaos.run.clients.data_client import DataClient, ReadsLeft
from kube_actors.chaos.run.clients.operation_log import KEYS, OperationLog
from kube_actors.chaos.run.clients.pool import UNBOUND, Client, ClientPool, Member
from kube_actors.chaos.run.clients.writer import FLOOD_PAUSE_S, LAG_S, POLL_S, WRITE_S, WRITERS
from kube_actors.consensus import Request

_BURST_TURNS: Final = 12
_BURST_FAILURES: Final = 3
"""A client ends its burst after this many consecutive failures, including refused writes."""
_TURN_OPERATIONS_MAX: Final = 8
_FLOOD_WRITES_PER_KEY: Final = 4
_HOLD_S: Final = 0.02
"""The longest that a lock is normally held, which gives other clients time to contend for it."""
_DEADLOCK_S: Final = 1.2
"""Longer than databases usually wait before they end a deadlock."""
_NO_MEMBER: Final = Rejection("found no member pod with an IP address")
_ABORTED: Final = Rejection("were aborted, every one that writes")
_NO_NEW_LOCK: Final = Rejection("were refused even a lock that no client had ever held")


class WorkloadClients(DataClient):
    """The concurrent clients of one run, which send operations such as transactions.

    They send a steady load and bursts through ``--client``, and read the data back after the
    faults. If the file's ``connect`` takes an address, they are spread over the store's members.
    """

    def __init__(
        self, file: ClientFile, subject: str, pool: ClientPool, log: OperationLog, random: Random
    ) -> None:
        super().__init__(subject)
        self._file, self._pool, self._log, self._random = file, pool, log, random
        self._keepers = deque[Client](maxlen=KEYS - 1)
        """The clients that hold a lock throughout the faults. One key stays free for the others."""
        self._steps = self._bursts = self._changes = 0
        self._updated = anyio.Event()
        """Wakes the load's requests when the system answers an update of any client."""
        self._key_to_keep: int | None = None
        self._is_finishing = False
        self._recovered: set[str] = set()
        self._rejections: dict[str, Rejection] = {}
        """Why the last operation of each kind did not succeed."""

    # -- the start

    async def begin(self, timeout_s: float) -> NoFirstResponse | None:
        """Prepare the clients before any fault, and check that each of their functions works.

        This calls the client file's ``setup``, finds the data store's pods, and sends bursts of
        operations until each function has succeeded.

        Returns the call that did not succeed within ``timeout_s``, if any.
        """
        deadline_s = anyio.current_time() + timeout_s
        while rejection := await self._set_up():
            if anyio.current_time() >= deadline_s:
                return NoFirstResponse("set-up", rejection)
            await anyio.sleep(1)
        while True:
            await self._find_stores()
            await self.overlap()
            if not (problem := self._unproven_function()):
                break
            if anyio.current_time() >= deadline_s:
                return problem
            await anyio.sleep(1)
        lag_ends_s = anyio.current_time() + LAG_S
        while True:
            await self._find_stores()
            self._pool.answering_at_first = len(await self._answering_members())
            is_whole = not self.unread and self._pool.answering_at_first >= len(
                self._pool.members_in_use()
            )
            if is_whole or anyio.current_time() >= lag_ends_s:
                return None
            await anyio.sleep(POLL_S)

    async def _set_up(self) -> Rejection | None:
        """Call the client file's ``setup`` once.

        If the file connects by pod address, try each pod, because perhaps only the primary accepts
        the call.
        """
        pods, rejection = self._pool.pods_of(self._pool.workloads()), _NO_MEMBER
        for _, address in pods if self._file.takes_address else [UNBOUND]:
            reply = await self._pool.clients[0].copy.call("setup", (), START_S, address=address)
            if not isinstance(reply, Rejection):
                return None
            rejection = reply
        return rejection

    async def _find_stores(self) -> None:
        """Find the Kubernetes workloads of the data store, by trying an operation on their pods."""
        pool, stores = self._pool, self._pool.stores
        for workload in pool.workloads() if self._file.takes_address else ():
            for member in pool.pods_of([workload]):
                if workload in stores:
                    break
                if rejection := await self._try_member(member):
                    self.unread[workload] = rejection
                else:
                    stores.append(workload)
                    self.unread.pop(workload, None)
        pool.cover_members()

    async def _try_member(self, member: Member) -> Rejection | None:
        client = self._pool.clients[0]
        for _ in range(_BURST_FAILURES):
            await self._operate(client, self._log.next_request(client.number), member)
            if not client.rejection or client.rejection.reason == TIMED_OUT:
                break
        return client.rejection

    def _unproven_function(self) -> NoFirstResponse | None:
        succeeded = {each.function for each in self._log.operations if each.outcome == "ok"}
        missing = [name for name in self._log.functions if name not in succeeded]
        if succeeded and not missing:
            return None
        # If acquire fails, release is never tried. So report a function that actually failed.
        name = next((n for n in (*missing, *self._rejections) if n in self._rejections), "")
        if succeeded and name not in missing:
            return NoFirstResponse(f"{missing[0]}()", Rejection("were never generated"))
        if not name:
            return NoFirstResponse("operation", _NO_MEMBER)
        call = call_of(Request(0, name), self._file.functions)
        return NoFirstResponse(f"{call.name}()", self._rejections[name])

    # -- the load

    async def write(self) -> str:
        """Send one update to the data store, as part of the steady load.

        Returns why the update was not answered, or "".

        After a quick failure at one member, the other members are tried, as a client with a list of
        servers does. While the regular clients hang in a burst, further clients take over.
        """
        return await self._update(set())

    async def _update(self, refusing: set[str]) -> str:
        """Send an update to a data store member that is not in ``refusing``.

        Each member that refuses the update is added to ``refusing``.
        """
        if self._bursts:
            # The clients of a burst may block each other on locks, which must not count as an
            # outage.
            with anyio.move_on_after(_DEADLOCK_S):
                await self._updated.wait()
                return ""
        if self._steps >= WRITERS:
            return TIMED_OUT
        self._steps += 1
        try:
            client: Client | None = self._pool.free_client(
                refusing, self._keepers
            ) or self._pool.free_client(set(), self._keepers)
            client = client or self._pool.add()
            while client:
                with client.in_use():
                    await self._take_turn(client, until_update=True)
                rejection = client.rejection
                if not rejection or rejection.reason == TIMED_OUT:
                    break
                refusing.add(client.member)
                client = self._pool.free_client(refusing, self._keepers)
            self.last_rejection = rejection or self.last_rejection
            return rejection.reason if rejection else ""
        finally:
            self._steps -= 1

    async def burst(self) -> None:
        """Send updates back to back, so that the primary stands out by its count of packets.

        A standby gets only one update, or its refusals would make it look like the busiest member.
        """
        refusing: set[str] = set()
        for _ in range(2 * _BURST_TURNS):
            if self._is_finishing or await self._update(refusing) == TIMED_OUT:
                return
            if refusing >= self._pool.members_in_use():
                refusing.clear()

    async def overlap(self, *, keeps_lock: bool = False) -> None:
        """Let all idle clients run operations concurrently, without pauses.

        ``keeps_lock`` is set just before and after a fault begins: the first client to acquire a
        new lock then holds it until the recovery.
        """
        if self._is_finishing:
            return
        if keeps_lock:
            self._log.is_disturbed, self._key_to_keep = True, self._log.add_lock()
            self._log.retire_registers()
        await self._answering_members()
        self._log.retire_registers()

    async def flood(self, is_enough: Callable[[int], bool]) -> int:
        """Send updates from several clients until ``is_enough``; return how many took effect.

        A fault may strike at any moment. So the newest locks are always held, and the registers
        that were written last before a failure are not written again.
        """
        log, pool, before, refusing = self._log, self._pool, self._changes, set[str]()

        async def update_on() -> None:
            while not (self._is_finishing or is_enough(self._changes - before)):
                if not (client := self._flooding_client(refusing)):
                    await anyio.sleep(FLOOD_PAUSE_S)
                    if refusing >= pool.members_in_use():
                        refusing.clear()
                    continue
                if self._key_to_keep is None:
                    self._key_to_keep = log.add_lock()
                with client.in_use():
                    await self._take_turn(client, until_update=True)
                if client.rejection:
                    refusing.add(client.member)
                    log.retire_registers(KEYS)
                elif self._changes % _FLOOD_WRITES_PER_KEY == 0:
                    log.retire_registers(1)

        log.is_disturbed = True
        self._bursts += 1
        try:
            async with anyio.create_task_group() as tasks:
                for _ in range(WRITERS - 1):
                    tasks.start_soon(update_on)
        finally:
            self._bursts -= 1
        log.retire_registers(KEYS)
        return self._changes - before

    def _flooding_client(self, refusing: set[str]) -> Client | None:
        """Return an idle client; one that holds a lock only if no other can reach the primary."""
        client = self._pool.free_client(refusing, self._keepers)
        if client or any(each.idle for each in self._pool.clients):
            return client
        if client := self._pool.free_client(refusing, ()):
            self._keepers.remove(client)
        return client

    async def _answering_members(self) -> set[str]:
        """Send a burst of operations, and return the data store members that answered.

        "" stands for the clients that are not connected to a particular member.
        """
        answering: set[str] = set()

        async def take_turns(client: Client, was_finishing: bool) -> None:
            if client.idle or client in self._keepers:
                return
            # Reconnect half of the clients, so that both the old and the new primary get
            # operations.
            is_free = not self._log.held_by(client.number)
            client.reconnects = self._log.is_disturbed and is_free and client.number % 2 == 1
            with client.in_use():
                failures = 0
                for _ in range(_BURST_TURNS):
                    await self._take_turn(client)
                    failures = failures + 1 if client.rejection else 0
                    if not client.rejection:
                        answering.add(client.member)
                    elif failures >= _BURST_FAILURES or client.rejection.reason == TIMED_OUT:
                        return
                    if client in self._keepers or self._is_finishing != was_finishing:
                        return

        self._bursts += 1
        try:
            async with anyio.create_task_group() as tasks:
                for client in self._pool.regulars:
                    tasks.start_soon(take_turns, client, self._is_finishing)
        finally:
            self._bursts -= 1
        return answering

    async def _take_turn(self, client: Client, *, until_update: bool = False) -> None:
        """Run one operation. If it acquires a lock, hold the lock briefly and then release it."""
        has_acquired, aborts = False, 0
        for _ in range(_TURN_OPERATIONS_MAX):
            request = self._log.next_request(client.number)
            answer = await self._operate(client, request, self._pool.member_of(client))
            if until_update and _is_abort(request, answer):
                aborts += 1
                if aborts < _BURST_FAILURES:
                    continue  # A conflict is no outage, and an application would try again.
                client.rejection = _ABORTED
            is_timeout = client.rejection and client.rejection.reason == TIMED_OUT
            if request.function == "release" and not (has_acquired or is_timeout):
                continue  # The token may not hold the lock, for which many libraries raise.
            if client.rejection:
                return
            if has_acquired := bool(self._log.held_by(client.number)):
                if request.key == self._key_to_keep and client in self._pool.regulars:
                    self._key_to_keep = None
                    self._keepers.append(client)
                    return
                await anyio.sleep(self._random.uniform(0, _HOLD_S))
            elif not (until_update and is_read(request)):
                return

    async def _operate(
        self, client: Client, request: Request, member: Member, *, final: bool = False
    ) -> Answer:
        """Perform an operation with the client file, and add it to the history.

        Raises BrokenClient.
        """
        client.member, address = member
        if self._file.takes_address and not address:
            client.rejection = _NO_MEMBER
            return "info", None
        try:
            call = call_of(request, self._file.functions)
        except ValueError as error:
            raise BrokenClient(f"the client {self._file.path} is broken: {error}") from None
        now_s = anyio.current_time
        number = self._log.invoke(client.number, client.member, request, now_s(), final)
        reload, client.reconnects = client.reconnects, False
        reply = await client.copy.call(
            call.name, call.arguments, WRITE_S, reload=reload, address=address
        )
        answer: Answer = "info", None
        if isinstance(reply, Rejection):
            self._rejections[request.function] = client.rejection = reply
        else:
            result = Opaque(reply["opaque"]) if "opaque" in reply else reply.get("result")
            returned = f"returned {result!r:.200}"
            try:
                answer = call.read_result(result)
            except WrongResult as expected:
                problem = f"{call.name}() {returned}; return {expected}"
                raise BrokenClient(f"the client {self._file.path} is broken: {problem}") from None
            client.rejection = Rejection(returned) if answer[0] == "info" else None
            if answer[0] != "ok":
                self._rejections[request.function] = Rejection(returned)
        if not (client.rejection or is_read(request) or _is_abort(request, answer)):
            self._changes += answer[0] == "ok"
            self._updated.set()
            self._updated = anyio.Event()
        error_text = client.rejection.reason if client.rejection else ""
        self._log.complete(number, request, *answer, error_text, now_s())
        return answer

    # -- the end

    async def await_answers(
        self, timeout_s: float, damaged: Set[str] = frozenset()
    ) -> tuple[str, Rejection] | None:
        """After the faults, wait until as many of the store's members answer as did before.

        The steady load ends, and bursts of operations test the members.

        A deposed primary may keep accepting writes for a while, so a last burst follows after the
        client file's ``WATCH`` time. The locks that clients held through the faults are released
        only after that burst. Returns a member that does not answer within ``timeout_s``, and why.
        Members in ``damaged`` need not answer; that set may grow during the call.
        """
        self._is_finishing, self._key_to_keep = True, None
        while idle := next((client.idle for client in self._pool.clients if client.idle), None):
            await idle.wait()
        deadline_s, answering = anyio.current_time() + timeout_s, set[str]()
        watch_s = self._file.watch_s if self._log.is_disturbed else 0
        refusal: Rejection | None = None
        while True:
            first = len(self._log.operations)
            answered = await self._answering_members()
            answering |= answered
            in_use = self._pool.members_in_use()
            is_whole = len((answering | damaged) & in_use) >= self._pool.answering_at_first
            if answered and watch_s:
                await anyio.sleep(watch_s)
                deadline_s, watch_s, answering = deadline_s + watch_s, 0, set()
            elif answered and self._keepers:
                self._keepers.clear()
            elif is_whole and not (refusal := await self._refusal_of_updates(first)):
                self._recovered = answering
                return None
            elif anyio.current_time() < deadline_s:
                await anyio.sleep(POLL_S)
            elif is_whole and refusal:
                return self.subject, refusal
            else:
                self._recovered, excused = answering, answering | damaged
                failing = (
                    c for c in self._pool.regulars if c.member not in excused and c.rejection
                )
                client = next(failing, self._pool.regulars[0])
                return client.member or self.subject, client.rejection or _NO_MEMBER

    async def _refusal_of_updates(self, first: int) -> Rejection | None:
        """Say why no update has taken effect from the operation ``first`` on; None if one has.

        A refusal is an answer, and never breaks consistency. So without this check, a store that
        refuses every write or lock would pass. Locks are tried on new keys.
        """
        if None not in [self._log.add_lock() for _ in range(KEYS)]:
            first = len(self._log.operations)
            await self._answering_members()
            has_granted = any(each.result is True for each in self._log.operations[first:])
            return None if has_granted else _NO_NEW_LOCK
        updates = [
            each
            for each in self._log.operations[first:]
            if each.function not in ("dequeue", "cas")
            and not is_read(Request(0, each.function, each.value))
        ]
        if not updates or any(each.outcome == "ok" for each in updates):
            return None
        return Rejection(updates[-1].error) if updates[-1].error else _ABORTED

    async def read_back(self, timeout_s: float, reads_left_s: ReadsLeft) -> None:
        """After the faults, reread the data until the result is conclusive or time is up."""
        deadline_s = anyio.current_time() + timeout_s
        while requests := self._log.final_reads():
            readers = self._final_readers()
            members = 1 if self._log.drains else max(len(readers), 1)
            self._log.begin_final_round(len(requests) * members)
            for client in readers:
                for request in requests:
                    await self._read_finally(client, request)
                    if client.rejection:
                        break
            if anyio.current_time() >= deadline_s or not reads_left_s(self._file, self.history(0)):
                return
            await anyio.sleep(POLL_S)
            if any(client.rejection for client in readers) or not readers:
                await self._answering_members()

    def _final_readers(self) -> list[Client]:
        """Return the clients that read the data back after the faults.

        There is one client for each data store member that has answered since the recovery,
        including standbys. A queue is instead drained by all regular clients whose last operation
        was answered.
        """
        if self._log.drains:
            # Any client may have prefetched elements. Skip failing clients: a failed dequeue
            # excuses a loss.
            return [client for client in self._pool.regulars if not client.rejection]
        return list(
            {c.member: c for c in self._pool.regulars if c.member in self._recovered}.values()
        )

    async def _read_finally(self, client: Client, request: Request) -> None:
        # Bound the loop, in case the file's dequeue does not remove what it returns.
        for _ in range(len(self._log.operations) if self._log.drains else 1):
            _, result = await self._operate(
                client, request, self._pool.member_of(client), final=True
            )
            if result is None:
                return

    def history(self, origin_s: float) -> OperationHistory:
        """Return the run's client operations.

        ``origin_s`` is the event loop's time at the run's time 0.
        """
        return self._log.history(self.subject, origin_s)

    def add_to(self, record: Record, origin_s: float) -> Record:
        """Return ``record`` with the run's client operations."""
        return evolve(record, operations=self.history(origin_s))

    def for_next_run(self) -> "WorkloadClients":
        """Return the clients of the next run, which have the same processes and a new history."""
        log = self._log.for_next_run()
        return WorkloadClients(self._file, self.subject, self._pool, log, self._random)


def _is_abort(request: Request, answer: Answer) -> bool:
    """Check whether a store has certainly not committed a transaction that writes."""
    return request.function == "txn" and answer[0] == "fail" and not is_read(request)
