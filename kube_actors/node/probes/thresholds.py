"""Probe scheduling and success and failure thresholds.

One ``ProbeState`` follows one probe of one container run: it counts successes and failures in a row
and turns them into a verdict by the probe's thresholds. Pure: results and times are given.
Readiness starts False, liveness starts True, startup is undecided until it succeeds or fails.
"""

from typing import Any

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.node.runtimes import ProbeKind


@frozen
class ProbeSpec:
    """A container's probe with Kubernetes' defaults filled in; ``action`` is the probe itself.

    With ``lacks_port``, it names a port that the container does not have, so it can never succeed.
    """

    kind: ProbeKind
    action: dict[str, Any]
    initial_delay_s: float
    period_s: float
    timeout_s: float
    success_threshold: int
    failure_threshold: int
    lacks_port: bool = False


@frozen
class ProbeState:
    """The state of one container probe: its consecutive successes or failures, and its next run.

    ``verdict`` is True once the success threshold is met, False once the failure threshold is, and
    None before either.
    """

    next_at: float
    verdict: bool | None = None
    last: bool | None = None
    consecutive: int = 0


_FIELDS = {
    ProbeKind.STARTUP: "startupProbe",
    ProbeKind.LIVENESS: "livenessProbe",
    ProbeKind.READINESS: "readinessProbe",
}


def probe_of(container: dict[str, Any], kind: ProbeKind) -> ProbeSpec | None:
    """Return the container's probe of this kind, or None."""
    probe = container.get(_FIELDS[kind])
    if not probe:
        return None
    _, port, _ = _probe_target(probe, container)
    return ProbeSpec(
        kind=kind,
        action=probe,
        initial_delay_s=float(probe.get("initialDelaySeconds") or 0),
        period_s=float(probe.get("periodSeconds") or 10),
        timeout_s=float(probe.get("timeoutSeconds") or 1),
        success_threshold=int(probe.get("successThreshold") or 1),
        failure_threshold=int(probe.get("failureThreshold") or 3),
        lacks_port=isinstance(port, str) and not port.isdecimal(),
    )


def liveness_sees_start(spec: dict[str, Any], container: dict[str, Any]) -> bool:
    """Check whether a container's liveness probe must fail for as long as its program starts.

    That holds if the probe asks what the readiness probe asks, or needs a port that the readiness
    probe finds closed. In a pod without readiness probes, a slow start means that no port is open.
    ``spec`` is the pod's.
    """
    if not (liveness := container.get("livenessProbe")):
        return False
    if not (readiness := container.get("readinessProbe")):
        return not any(each.get("readinessProbe") for each in spec["containers"])
    live, ready = _probe_target(liveness, container), _probe_target(readiness, container)
    return live == ready or ready == ("tcpSocket", live[1], None)


def _probe_target(probe: dict[str, Any], container: dict[str, Any]) -> tuple[str, object, object]:
    """Return a probe's handler, its port number, and its path, command or gRPC service."""
    name = next((key for key in ("httpGet", "tcpSocket", "grpc") if probe.get(key)), "exec")
    handler = probe.get(name) or {}
    named = {port.get("name"): port["containerPort"] for port in container.get("ports") or ()}
    port = handler.get("port") and named.get(handler["port"], handler["port"])
    return name, port, handler.get("path") or handler.get("command") or handler.get("service")


EAGER_S = 0.02


def initial_probe_state(spec: ProbeSpec, running_since: float, now: float) -> ProbeState:
    """Return the initial state of a probe for a container that started at ``running_since``.

    A liveness probe without an initial delay first runs after one period, because right at the
    start it would only find that the program is not up yet.
    """
    delay_s = spec.initial_delay_s
    if spec.kind is ProbeKind.LIVENESS and not delay_s:
        delay_s = spec.period_s
    return ProbeState(next_at=max(running_since + delay_s, now))


def is_early(state: ProbeState, spec: ProbeSpec) -> bool:
    """Check whether the next probe is an extra, early attempt whose failure is to be ignored.

    The upstream kubelet's probe timer is independent of the container's start, so a container
    usually has some time before its first probe. Here, a startup probe without a delay also runs
    right at the start. A container that has never been ready gets readiness probes at intervals of
    40 ms, 80 ms and so on, up to the period. Failures of these attempts are neither counted nor
    reported.
    """
    if spec.kind is ProbeKind.STARTUP:
        return state.last is None and not spec.initial_delay_s
    never_ready = spec.kind is ProbeKind.READINESS and state.verdict is None
    return never_ready and _eager_s(state) < spec.period_s


def _eager_s(state: ProbeState) -> float:
    failures = state.consecutive if state.last is False else 0
    return EAGER_S * 2.0 ** min(failures + 1, 20)


def record_result(state: ProbeState, spec: ProbeSpec, success: bool, began_at: float) -> ProbeState:
    """Return a probe's state after one more result, with its next run scheduled.

    The next run is normally one period after ``began_at``, the start of this one.
    """
    consecutive = state.consecutive + 1 if state.last is success else 1
    next_at = began_at + spec.period_s
    if not success and is_early(state, spec):
        if spec.kind is ProbeKind.STARTUP:
            return evolve(state, next_at=next_at, last=False)
        return evolve(
            state, next_at=began_at + _eager_s(state), last=False, consecutive=consecutive
        )
    threshold = spec.success_threshold if success else spec.failure_threshold
    verdict = success if consecutive >= threshold else state.verdict
    return evolve(state, next_at=next_at, verdict=verdict, last=success, consecutive=consecutive)


def is_settled(state: ProbeState) -> bool:
    """Check whether repeating the last probe result would leave the verdict unchanged."""
    return state.verdict is not None and state.verdict is state.last


@frozen
class ProbeResults:
    """The combined result of a container's probes: started, ready, and which probe failed."""

    started: bool
    ready: bool
    failed: ProbeKind | None = None


def combine_probe_results(
    container: dict[str, Any], states: dict[ProbeKind, ProbeState], running: bool
) -> ProbeResults:
    """Combine a container's probe verdicts; a probe that is not defined counts as passed.

    Liveness and readiness count only after the startup probe has succeeded.
    """
    if not running:
        return ProbeResults(False, False)
    startup = states.get(ProbeKind.STARTUP)
    has_startup = bool(container.get("startupProbe"))
    if has_startup and (startup is None or startup.verdict is None):
        return ProbeResults(False, False)
    if startup is not None and startup.verdict is False:
        return ProbeResults(False, False, ProbeKind.STARTUP)
    liveness = states.get(ProbeKind.LIVENESS)
    failed = ProbeKind.LIVENESS if liveness is not None and liveness.verdict is False else None
    if not container.get("readinessProbe"):
        return ProbeResults(True, True, failed)
    readiness = states.get(ProbeKind.READINESS)
    return ProbeResults(True, readiness is not None and readiness.verdict is True, failed)
