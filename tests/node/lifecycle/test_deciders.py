"""Back-off, probes, expansion, admission, quality of service: small pure things."""

from collections import Counter
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.api import Taint
from kube_actors.node.backoff import Backoff, BackoffPolicy, next_backoff, retry_at
from kube_actors.node.env import expand
from kube_actors.node.env.encoding import from_bytes, to_bytes, valid_utf8
from kube_actors.node.lifecycle.admission import (
    NodeAllocation,
    NodeInfo,
    allocation_of,
    check_node_constraints,
)
from kube_actors.node.lifecycle.observation import Rejection
from kube_actors.node.probes import (
    ProbeResults,
    ProbeState,
    combine_probe_results,
    is_settled,
    probe_of,
    record_result,
)
from kube_actors.node.registration import HEARTBEAT_SLOTS, next_heartbeat_at
from kube_actors.node.runtimes import ProbeKind
from tests.node.objects import a_pod

POLICY = BackoffPolicy(10, 300)


def test_back_off_doubles_to_its_ceiling() -> None:
    backoff: Backoff | None = None
    delays = []
    now = 0.0
    for _ in range(7):
        backoff = next_backoff(backoff, POLICY, now)
        delays.append(backoff.delay_s)
        now += 1
    assert delays == [10, 20, 40, 80, 160, 300, 300]


def test_back_off_starts_afresh_after_a_long_quiet() -> None:
    grown = Backoff(160, updated_at=0.0)
    assert retry_at(grown, POLICY, failed_at=590, now=590) == 750
    assert retry_at(grown, POLICY, failed_at=601, now=601) == 601
    assert next_backoff(grown, POLICY, 601).delay_s == 10


@pytest.mark.parametrize(
    ("text", "result"),
    [
        ("$(A)", "1"),
        ("x$(A)y$(B)", "x1y2"),
        ("$(MISSING)", "$(MISSING)"),
        ("$$(A)", "$(A)"),
        ("$$$(A)", "$1"),
        ("$A ${A} $", "$A ${A} $"),
        ("$(A", "$(A"),
        ("$()", "$()"),
    ],
)
def test_references_expand(text: str, result: str) -> None:
    assert expand(text, {"A": "1", "B": "2"}) == result


@given(st.text(alphabet="ab(){}", max_size=20))
def test_text_without_a_dollar_is_left_alone(text: str) -> None:
    assert expand(text, {"a": "x"}) == text


def probe(kind: ProbeKind, **fields: Any) -> Any:
    name = f"{kind.value}Probe"
    return {"name": "web", name: {"tcpSocket": {"port": 1}, **fields}}


def test_readiness_fails_after_as_many_failures_as_its_threshold() -> None:
    spec = probe_of(probe(ProbeKind.READINESS, failureThreshold=3), ProbeKind.READINESS)
    assert spec is not None
    track = record_result(ProbeState(0), spec, True, 0)
    verdicts = []
    for _ in range(3):
        track = record_result(track, spec, False, 0)
        verdicts.append(track.verdict)
    assert verdicts == [True, True, False]
    assert is_settled(track)


def test_a_container_that_was_never_ready_is_asked_soon_again() -> None:
    spec = probe_of(probe(ProbeKind.READINESS, periodSeconds=1), ProbeKind.READINESS)
    assert spec is not None
    track = ProbeState(0)
    waits = []
    for _ in range(7):
        track = record_result(track, spec, False, 100.0)
        waits.append(round(track.next_at - 100.0, 2))
    assert waits == [0.04, 0.08, 0.16, 0.32, 0.64, 1.0, 1.0]
    assert track.verdict is False


@given(st.lists(st.booleans(), max_size=30), st.integers(1, 4), st.integers(1, 4))
def test_a_verdict_changes_only_after_a_row_of_its_threshold(
    results: list[bool], successes: int, failures: int
) -> None:
    container = probe(ProbeKind.READINESS, successThreshold=successes, failureThreshold=failures)
    spec = probe_of(container, ProbeKind.READINESS)
    assert spec is not None
    track = ProbeState(0)
    for end, result in enumerate(results, 1):
        before = track.verdict
        track = record_result(track, spec, result, 0)
        needed = successes if result else failures
        if track.verdict is not before:
            assert results[end - needed : end] == [result] * needed
            assert end >= needed


def test_nothing_counts_before_the_startup_probe_has_succeeded() -> None:
    container = probe(ProbeKind.STARTUP) | probe(ProbeKind.READINESS)
    ready = {ProbeKind.READINESS: ProbeState(0, True, True, 1)}
    assert combine_probe_results(container, ready, True) == ProbeResults(False, False)
    started = ready | {ProbeKind.STARTUP: ProbeState(0, True, True, 1)}
    assert combine_probe_results(container, started, True) == ProbeResults(True, True)
    failed = ready | {ProbeKind.STARTUP: ProbeState(0, False, False, 3)}
    assert combine_probe_results(container, failed, True).failed is ProbeKind.STARTUP


def asking(cpu: str = "1", memory: str = "1Gi") -> dict[str, Any]:
    return {"name": "c", "image": "i", "resources": {"requests": {"cpu": cpu, "memory": memory}}}


def test_a_pod_asks_for_its_containers_or_its_largest_init_container() -> None:
    pod = a_pod(init=(asking("3", "1Mi"),), containers=[asking(), asking("500m", "1Gi")])
    assert allocation_of(pod["spec"]).requests == {"pods": 1, "cpu": 3000, "memory": 2 * 2**30}


def test_a_pod_that_does_not_fit_is_rejected_with_the_numbers() -> None:
    node_info, room = NodeInfo("n1", {}, (), {"cpu": 2000, "pods": 2}), NodeAllocation()
    small, fitting, large = (
        allocation_of({"containers": [asking(n)]}) for n in ("600m", "1400m", "1500m")
    )
    room.allocate(small)
    assert room.check_fit(fitting, node_info) is None
    text = "Node didn't have enough resource: cpu, requested: 1500, used: 600, capacity: 2000"
    assert room.check_fit(large, node_info) == Rejection("OutOfcpu", text)
    room.allocate(small)
    assert room.check_fit(small, node_info).reason == "OutOfpods"
    room.release(small)
    assert room.check_fit(small, node_info) is None


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        ({"nodeSelector": {"disk": "ssd"}}, None),
        ({"nodeSelector": {"disk": "hdd"}}, "NodeAffinity"),
        ({"tolerations": []}, "TaintToleration"),
        ({"os": {"name": "windows"}}, "PodOSNotSupported"),
        ({"securityContext": {"sysctls": [{"name": "kernel/shm_rmid_forced"}]}}, None),
        ({"securityContext": {"sysctls": [{"name": "kernel.msgmax"}]}}, "SysctlForbidden"),
    ],
)
def test_a_pod_for_other_nodes_is_rejected(spec: dict[str, Any], reason: str | None) -> None:
    node_info = NodeInfo("n1", {"disk": "ssd"}, (Taint("a", "", "NoExecute"),), {})
    rejection = check_node_constraints(a_pod(**{"tolerations": [{"key": "a"}], **spec}), node_info)
    assert (rejection and rejection.reason) == reason


@given(st.floats(1e9, 2e9), st.floats(0.5, 60), st.text(min_size=1, max_size=20))
def test_the_next_heartbeat_is_within_one_period(now: float, period: float, name: str) -> None:
    due = next_heartbeat_at(now, period, name)
    assert now < due <= now + period + 1e-3
    assert next_heartbeat_at(due, period, name) == pytest.approx(due + period, abs=1e-3, rel=0)


def test_nodes_with_numbers_for_names_beat_in_all_slots_alike() -> None:
    slots = Counter(next_heartbeat_at(0.0, 10.0, f"node-{number}") for number in range(4000))
    assert max(slots.values()) < 1.4 * 4000 / HEARTBEAT_SLOTS


@given(st.binary(max_size=8), st.binary(max_size=8))
def test_any_bytes_survive_expansion(first: bytes, second: bytes) -> None:
    joined = expand("$(A)$(B)", {"A": from_bytes(first), "B": from_bytes(second)})
    assert to_bytes(joined) == first + second
    assert valid_utf8(joined).replace("\ufffd", "") == (
        (first + second).decode(errors="ignore").replace("\ufffd", "")
    )
