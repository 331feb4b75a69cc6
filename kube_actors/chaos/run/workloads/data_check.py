"""Times a client's writes and operations around the faults, and reads the data back afterwards."""

import math
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import anyio
from attrs import evolve

from kube_actors.chaos.plan import has_members
from kube_actors.chaos.record import Record, RequestsFail
from kube_actors.chaos.run.clients.data_client import DataClient, ReadsLeft
from kube_actors.chaos.run.health import RunStopped
from kube_actors.chaos.run.run_state import RunState
from kube_actors.chaos.run.workloads.load import Load
from kube_actors.chaos.run.workloads.workload import Workload
from kube_actors.faults import Entry, Schedule

_LEAD_S: Final = 3.0
"""The longest wait for each preparation of a fault, and the calm that must precede them."""
_CALM_BURSTS: Final = 5
"""The number of bursts of concurrent operations in a run without faults."""
_UNDER_WAY_S: Final = 0.01
"""The delay from the start of a burst to the fault, so that operations are in flight."""
_BURST_LAG_S, _BURST_LEAD_S = 0.5, 2.0
_CRASHES: Final = ("kill", "container-exit", "oom-kill", "disk-corrupt")


class DataCheck(Workload):
    """Drives the client of ``--requests`` or ``--client``, whose steady writes ``load`` sends.

    A client file also gets bursts of concurrent operations around each fault. ``reads_left_s`` says
    for how much longer to read the data back after the faults.
    """

    def __init__(self, run: RunState, load: Load, reads_left_s: ReadsLeft) -> None:
        self._run, self._load, self._reads_left_s = run, load, reads_left_s
        self._sends_bursts = run.plan.client is not None

    @property
    def _client(self) -> DataClient:
        client = self._run.installation.client
        assert client is not None, "The application's start opens the client."
        return client

    async def begin(self, schedule: Schedule) -> None:
        """Start the client's background reads. In a run without faults, send the bursts now."""
        self._run.start_task(self._client.watch)
        if self._sends_bursts and not schedule.entries:
            for _ in range(_CALM_BURSTS):
                await self._client.overlap()

    async def before_fault(self, entry: Entry) -> None:
        """Find the current primary again; before a crash, also write.

        The writes give a store that syncs with a delay some data to lose. Nothing is done during or
        right after another fault: a write could hang, and so separate faults that were meant to
        overlap.
        """
        run, client, earlier = self._run, self._client, self._run.log.injections.values()
        if any(run.now_s < (each.end_s or math.inf) + _LEAD_S for each in earlier):
            return
        if self._sends_bursts:
            await self._await_briefly(partial(client.overlap, keeps_lock=True))
        if earlier and has_members(entry.fault):
            await self._await_briefly(partial(run.installation.survey.measure, client.burst))
        if run.plan.real_time and entry.fault.name in _CRASHES:
            await self._await_briefly(client.write_before_crash)
        if self._sends_bursts:
            run.start_task(client.overlap)
            await anyio.sleep(_UNDER_WAY_S)

    async def _await_briefly(self, work: Callable[[], Awaitable[None]]) -> None:
        """Wait a short time for ``work``. If it takes longer, it continues in the background.

        It is not cancelled, since a write must run to its end.
        """

        async def run() -> None:
            await work()
            done.set()

        done = anyio.Event()
        self._run.start_task(run)
        with anyio.move_on_after(_LEAD_S):
            await done.wait()

    def after_fault(self, entry: Entry) -> None:
        """Send bursts of a client file's operations just after the fault, and around its end."""
        if self._sends_bursts:
            self._run.start_task(partial(self._send_bursts, entry.for_s))

    async def _send_bursts(self, for_s: float | None) -> None:
        run, client, began_s = self._run, self._client, anyio.current_time()
        await run.installation.cluster.faults.await_links()
        await anyio.sleep(_BURST_LAG_S)
        run.start_task(partial(client.overlap, keeps_lock=True))
        for offset_s in (for_s - _BURST_LEAD_S, for_s + _BURST_LAG_S) if for_s else ():
            if offset_s > _BURST_LAG_S:
                await anyio.sleep_until(began_s + offset_s)
                run.start_task(client.overlap)

    async def finish(self) -> None:
        """Stop the load, wait until the store's members answer, and read the data back."""
        run, plan = self._run, self._run.plan
        self._load.stop()
        if run.lacks_majority:  # The store cannot answer, so use a short timeout.
            plan = evolve(plan, recover_s=plan.first_write_timeout_s)
        silent = await self._client.await_answers(plan.recover_s, run.refused_starts.keys())
        if silent and not run.lacks_majority:
            member, rejection = silent
            problem = RequestsFail(rejection.reason, rejection.excerpt)
            raise RunStopped(problem, member, plan.recover_s)
        await self._client.read_back(plan.read_timeout_s, self._reads_left_s)

    def add_to(self, record: Record) -> Record:
        """Add the client's history, unless the run ended before the client was opened."""
        client = self._run.installation.client
        return client.add_to(record, anyio.current_time() - record.end_s) if client else record
