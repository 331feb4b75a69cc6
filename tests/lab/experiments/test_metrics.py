"""Each metric of an experiment, against a case that is small enough to compute on paper."""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from kube_actors.lab import Effects, Experiment, Node, Request, Results, Status, compare
from kube_actors.lab.experiments.elections import ElectionTimer


class Echo(Node):
    """Replies after a round trip to the next node; the third request takes two round trips."""

    def on_request(self, out: Effects, request: Request) -> None:
        out.send(self.id % 3 + 1, (request.id, 3 if request.id == 3 else 1))

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        request, hops = message
        if hops:
            out.send(source, (request, hops - 1))
        else:
            out.reply(request)


class Succession(Node):
    """Node 1 leads, with a heartbeat every 100 ms. After 250 ms of silence node 2 takes over."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.leader = int(self.id == 1 and not out.now_s)
        self.on_timer(out, "heartbeat")

    def on_timer(self, out: Effects, name: str) -> None:
        if name == "election":
            self.leader = 2 if self.id == 2 else 0
        if self.leader == self.id:
            for peer in {1, 2, 3} - {self.id}:
                out.send(peer, None)
            out.set_timer("heartbeat", 0.1)

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        if source >= self.leader:
            self.leader = source
            out.set_timer("election", 0.25)

    def status(self) -> Status:
        role = "leader" if self.leader == self.id else "follower"
        return Status(role, self.leader, leader=self.leader)


def run(protocol: type[Node], **settings: Any) -> Results:
    base = {"seeds": "0", "latency_ms": 10, "warmup_s": 0, "duration_s": 1, "check": False}
    return compare({"protocol": protocol, **base, **settings})


def values(results: Results) -> dict[str, float | None]:
    return {name: estimate.value for name, estimate in results.rows[0].metrics.items()}


def fault(name: str, *nodes: int, at_s: float = 0.55, **fields: Any) -> dict[str, Any]:
    return {"at_s": at_s, "fault": name, "targets": [f"node/{node}" for node in nodes], **fields}


def test_latency_throughput_and_availability_match_computed_values() -> None:
    # At 0 no node has started yet, so the client backs off for 10 ms.
    # Requests leave at 10, 110, 210, 330 and 430 ms, and return at 50, 150, 270, 370 and 470 ms.
    # They take 12 messages of 3 bytes. At 500 ms all nodes stop.
    expected = {
        "latency_ms": 44,
        "latency_p50_ms": 40,
        "latency_p80_ms": 40,
        "latency_p81_ms": 60,
        "throughput_per_s": 5,
        "messages_per_op": 12 / 5,
        "bytes_per_op": 36 / 5,
        "availability_%": 60,
        "downtime_ms": 530,
        "elections": 0,
    }
    faults = [fault("kill", 1, 2, 3, at_s=0.5)]
    results = run(Echo, think_ms=60, window_ms=200, faults=faults, metrics=list(expected))
    assert values(results) == pytest.approx(expected)


# The last heartbeat arrives at 510 ms, node 2 takes over at 760, and node 3 follows at 770.
REPLACED, UNCHANGED, NEVER = (1, 100, 220, 220), (0, None, None, None), (1, 0, None, None)


@pytest.mark.parametrize(
    ("faults", "expected"),
    [
        ([fault("kill", 1)], REPLACED),
        ([fault("kill", 1, for_s=0.4)], REPLACED),
        ([fault("partition", 1, for_s=0.4)], REPLACED),
        ([fault("loss", 1, probability=1)], REPLACED),
        ([fault("crash", 3)], UNCHANGED),
        ([fault("crash", 2, 3)], UNCHANGED),
        ([fault("loss", 3, probability=0.9)], UNCHANGED),
        ([fault("pause", 1, for_s=0.1)], UNCHANGED),
        ([fault("partition", 1, for_s=0.1)], UNCHANGED),
        ([fault("kill", 1, 2)], NEVER),
        ([fault("kill", 1, 2, at_s=0)], NEVER),
    ],
)
def test_election_metrics_count_only_faults_that_depose_the_leader(
    faults: list[Any], expected: tuple[Any, ...]
) -> None:
    metrics = ["elections", "elected_%", "election_ms", "election_p50_ms"]
    results = run(Succession, warmup_s=0.5, clients=0, faults=faults, metrics=metrics)
    assert tuple(values(results).values()) == pytest.approx(expected)


def test_a_leader_that_keeps_serving_with_a_small_quorum_does_not_count_as_an_election() -> None:
    timer = ElectionTimer(3, warmup_s=1)
    leader = {1: Status("leader")}
    timer.observe(0, {**leader, 2: Status("follower")}, (), ())
    timer.observe(2, leader, (), ())
    assert (timer.finish(last_served_s=3), timer.finish(last_served_s=1)) == ([], [math.inf])


@pytest.mark.system
def test_table_and_plot_label_a_protocol_that_never_served_a_request_or_elected_a_leader(
    tmp_path: Path,
) -> None:
    # The first reply of Echo is on its way when the warm-up ends and the nodes stop.
    results = run(
        Echo,
        warmup_s=0.045,
        faults=[fault("kill", 1, 2, 3, at_s=0.045)],
        sweep={"protocol": [Echo, Succession]},
        metrics=["latency_p50_ms", "election_ms", "availability_%"],
        plot=["latency_p50_ms", "election_ms", "latency_cdf", "election_cdf"],
    )
    assert "Echo | never served | no election | 0" in " ".join(results.to_table().split())
    results.plot(tmp_path / "plot.svg")
    texts = set(ElementTree.parse(tmp_path / "plot.svg").getroot().itertext())
    assert {"never served", "never elected", "Echo: never served"} <= texts
    assert "Succession: never elected" in texts


def test_latency_matrix_may_include_an_unused_region() -> None:
    matrix = {"us": {"eu": 40, "asia": 80}, "eu": {"asia": 110}}
    (point,) = Experiment.from_data({"nodes": ["us", "eu"], "latency_ms": matrix}).points
    assert point.setup.regions == ("us", "eu")
