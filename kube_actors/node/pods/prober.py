"""Probe manager: schedules startup, liveness and readiness probes on the node's timers.

A real container's probe runs in a short task. A simulated container's result is known at once, and
is not asked for again until it can change, so idle simulated pods cost nothing. A pod is synced
again only when a result changes.
"""

from functools import partial
from typing import Any

from attrs import evolve

from kube_actors.api import Object, container_statuses, containers_of
from kube_actors.node.pods.container_starter import container_of
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry, Probe
from kube_actors.node.probes import (
    EAGER_S,
    ProbeErrored,
    ProbeFailed,
    initial_probe_state,
    is_early,
    is_settled,
    probe_of,
    record_result,
    run_probe,
)
from kube_actors.node.runtimes import ContainerStatus, ProbeKind


class Prober:
    """A kubelet's probe manager; enqueues a pod when a probe verdict changes."""

    def __init__(self, context: NodeContext) -> None:
        self._clock = context.clock
        self._runtime = context.runtime
        self._tasks = context.tasks
        self._queue = context.queue
        self._events = context.events
        self._faults = context.faults

    def sync_probes(
        self, entry: PodEntry, pod: Object, running: dict[str, ContainerStatus], now: float
    ) -> None:
        """Start probing newly running containers, and stop probing those that have exited."""
        for key, probe in list(entry.probes.items()):
            run = running.get(key[0])
            if run is None or run.id != probe.container_id:
                del entry.probes[key]
        ending = entry.gone or entry.terminating_since or pod["metadata"].get("deletionTimestamp")
        for container in containers_of(pod["spec"]):
            run = running.get(container["name"])
            if run is None:
                continue
            for kind in ProbeKind:
                if (run.name, kind) not in entry.probes:
                    self._start_probing(entry, pod, container, run, kind, now, ending=bool(ending))
                elif ending and kind is not ProbeKind.READINESS:
                    entry.probes[run.name, kind] = _passed(entry.probes[run.name, kind])
        if self._faults.probes is not None and self._faults.probes.covers(pod):
            self._wake_settled(entry, now)

    def _wake_settled(self, entry: PodEntry, now: float) -> None:
        """Resume the scripted probes that were not due again because nothing could change."""
        for (name, kind), probe in list(entry.probes.items()):
            due_at = now + probe.spec.period_s
            if probe.is_dormant and probe.state.next_at > due_at:
                state = evolve(probe.state, next_at=due_at)
                woken = entry.probes[name, kind] = Probe(probe.container_id, probe.spec, state)
                self._schedule(entry, name, woken)

    def _start_probing(
        self,
        entry: PodEntry,
        pod: Object,
        container: dict[str, Any],
        run: ContainerStatus,
        kind: ProbeKind,
        now: float,
        *,
        ending: bool,
    ) -> None:
        spec = probe_of(container, kind)
        if spec is None:
            return
        startup = entry.probes.get((run.name, ProbeKind.STARTUP))
        if kind is not ProbeKind.STARTUP and startup is not None and not startup.state.verdict:
            return
        state = initial_probe_state(spec, run.started_at, now)
        if _passed_before_restart(pod, run, kind):
            state = evolve(state, verdict=True, last=True, consecutive=spec.success_threshold)
        probe = entry.probes[run.name, kind] = Probe(run.id, spec, state)
        if ending and kind is not ProbeKind.READINESS:
            entry.probes[run.name, kind] = _passed(probe)
        elif state.next_at <= now:
            self._on_probe_due(entry, run.name, probe)
        else:
            self._schedule(entry, run.name, probe)

    def _schedule(self, entry: PodEntry, name: str, probe: Probe) -> None:
        self._queue.at(probe.state.next_at, partial(self._on_probe_due, entry, name, probe))

    def _on_probe_due(self, entry: PodEntry, name: str, probe: Probe) -> None:
        """Run a probe now, unless its container has exited or the probe is already in flight."""
        if entry.probes.get((name, probe.spec.kind)) is not probe or probe.in_flight:
            return
        kind = probe.spec.kind
        verdict = probe.state.verdict
        if kind is ProbeKind.STARTUP and verdict is not None:
            return
        if kind is ProbeKind.LIVENESS and verdict is False:
            return
        now = self._clock.now()
        scripted = self._runtime.scripted_probe(probe.container_id, kind, now)
        if scripted is None or probe.spec.lacks_port:  # No script hides an error of the manifest.
            probe.in_flight = True
            self._tasks.start_soon(self._run_probe, entry, name, probe)
            return
        if (faults := self._faults.probes) is not None and faults.covers(pod := entry.object()):
            scripted = evolve(scripted, valid_until=now + probe.spec.period_s)
            if faults.times_out(pod, probe.spec.action, probe.spec.timeout_s):
                scripted = evolve(scripted, success=False, message="context deadline exceeded")
        message = "" if scripted.success else scripted.message
        self._record_result(entry, name, probe, scripted.success, message, now)
        probe.is_dormant = is_settled(probe.state)
        if probe.is_dormant:
            later = max(probe.state.next_at, scripted.valid_until)
            probe.state = evolve(probe.state, next_at=later)
        elif not scripted.success and probe.state.verdict is None:
            later = min(now + probe.spec.period_s, max(scripted.valid_until, now + EAGER_S))
            probe.state = evolve(probe.state, next_at=later)
        self._schedule(entry, name, probe)

    async def _run_probe(self, entry: PodEntry, name: str, probe: Probe) -> None:
        spec, began_at = probe.spec, self._clock.now()
        container = container_of(entry.object(), name)
        outcome: str | ProbeFailed | ProbeErrored
        try:
            outcome = await run_probe(
                spec.action, container, probe.container_id, entry.ip, self._runtime, spec.timeout_s
            )
        except (ProbeFailed, ProbeErrored) as error:
            outcome = error
        probe.in_flight = False
        if entry.probes.get((name, spec.kind)) is not probe:
            return
        if self._queue.paused:
            pass  # The container was stopped under this probe; it is probed again on resumption.
        elif isinstance(outcome, ProbeErrored):
            # The result is discarded: it neither counts nor interrupts a run of equal results.
            text = f"errored and resulted in {outcome.state} state: {outcome}"
            self._warn(entry, name, probe, "Unhealthy", text)
            probe.state = evolve(probe.state, next_at=began_at + spec.period_s)
        elif isinstance(outcome, ProbeFailed):
            self._record_result(entry, name, probe, False, str(outcome), began_at)
        else:
            if outcome:
                self._warn(entry, name, probe, "ProbeWarning", f"warning: {outcome}")
            self._record_result(entry, name, probe, True, "", began_at)
        self._schedule(entry, name, probe)

    def _record_result(
        self, entry: PodEntry, name: str, probe: Probe, success: bool, message: str, began_at: float
    ) -> None:
        before = probe.state
        probe.state = record_result(before, probe.spec, success, began_at)
        if not success and not is_early(before, probe.spec):
            self._warn(entry, name, probe, "Unhealthy", f"failed: {message}")
        if probe.state.verdict is not before.verdict:
            self._queue.enqueue(entry.uid)

    def _warn(self, entry: PodEntry, name: str, probe: Probe, reason: str, text: str) -> None:
        message = f"{probe.spec.kind.value.capitalize()} probe {text}"
        self._events.record(entry, "Warning", reason, message, name)


def _passed(probe: Probe) -> Probe:
    """Return a copy of the probe marked as passed, for liveness and startup in a terminating pod.

    The copy is never scheduled, and the original's timer or task stops once it sees the copy.
    """
    return Probe(probe.container_id, probe.spec, evolve(probe.state, verdict=True))


def _passed_before_restart(pod: Object, run: ContainerStatus, kind: ProbeKind) -> bool:
    """Check whether the status shows this container passing the probe before a kubelet restart."""
    reported = container_statuses(pod).get(run.name) or {}
    if reported.get("containerID") != run.id or kind is ProbeKind.LIVENESS:
        return False
    return bool(reported.get("ready" if kind is ProbeKind.READINESS else "started"))
