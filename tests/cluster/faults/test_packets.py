"""Which packets of real pods a network fault takes, and what it does to them."""

from random import Random

import pytest

from kube_actors import faults
from kube_actors.cluster.faults import FaultHandle
from kube_actors.cluster.faults.packets import CLIENT, Endpoint, RealLinks

pytestmark = pytest.mark.anyio
A, B, C = "pod/default/a", "pod/default/b", "pod/default/c"
ENDS = {
    "a": frozenset({A, "node/1"}),
    "b": frozenset({B, "node/1"}),
    "c": frozenset({C, "node/2"}),
    "n": frozenset({"node/1"}),
    "x": CLIENT,
}


def links_under(fault: faults.TargetedFault) -> tuple[RealLinks, FaultHandle]:
    groups = tuple(tuple(text.split(",")) for text in fault.targets)
    handle = FaultHandle(1, fault, groups, getattr(fault, "peers", ()), None, lambda _: None)
    links = RealLinks(Random(0))
    links.update([handle])
    return links, handle


def send(links: RealLinks, way: str, size_bytes: int = 100) -> list[float]:
    sender, receiver = (Endpoint(end, ENDS[end]) for end in way)
    for rule in links.rules(sender, [receiver]):
        assert rule.impairment is not None
        return list(rule.impairment.departures(way.encode(), size_bytes, 0.0))
    return [0.0]


@pytest.mark.parametrize(
    ("fault", "lost"),
    [
        (faults.Partition(A), "ab ac an ax ba ca na xa"),
        (faults.Partition("node/1"), "ac bc ca cb cn nc"),
        (faults.Partition([A, C], one_way=True), "ac"),
        (faults.Loss(A, 1.0, peers=B), "ab ba"),
        (faults.Corrupt(C, 1.0, peers="node/1", direction="in"), "ac bc nc"),
    ],
    ids=str,
)
async def test_fault_takes_only_its_links(fault: faults.TargetedFault, lost: str) -> None:
    links, handle = links_under(fault)
    ways = [sender + receiver for sender in ENDS for receiver in ENDS]
    assert [way for way in ways if not send(links, way)] == lost.split()
    assert handle.affected == len(lost.split())
    handle.heal()
    assert all(send(links, way) == [0.0] for way in ways)


async def test_loss_counts_only_the_packets_that_it_drops() -> None:
    links, handle = links_under(faults.Loss(A, 0.25))
    assert 70 < sum(not send(links, "ab") for _ in range(400)) == handle.affected < 130


async def test_jitter_keeps_the_order_and_reorder_does_not() -> None:
    for fault, is_ordered in ((faults.Delay(A, 1, 1), True), (faults.Reorder(A, 0.5), False)):
        links, _ = links_under(fault)
        times = [send(links, "ab")[0] for _ in range(20)]
        assert (times == sorted(times)) == is_ordered
        assert len(set(times)) > 1


async def test_links_of_a_pod_share_its_bandwidth_in_each_direction() -> None:
    links, _ = links_under(faults.Bandwidth(A, 100))
    assert [send(links, way) for way in ("ab", "ac", "ca", "bc")] == [[1], [2], [1], [0]]
    assert [send(links, "ab", 1000), send(links, "ab")] == [[12], []]


@pytest.mark.parametrize(
    ("groups", "down", "is_cut"),
    [
        (["master/1"], 0, False),
        (["node/1", "master/1,master/2"], 0, False),
        (["node/1", "master/1,master/2"], 3, True),
        (["node/1,master/1"], 0, True),
        (["node/1,master/2,master/3"], 0, False),
    ],
)
async def test_api_needs_a_master_with_a_majority(
    groups: list[str], down: int, is_cut: bool
) -> None:
    links, _ = links_under(faults.Partition(groups))
    masters = {f"master/{number}": number != down for number in (1, 2, 3)}
    api = Endpoint("api", links.serving_master(ENDS["a"], masters), 6443)
    assert any(rule.impairment for rule in links.rules(Endpoint("a", ENDS["a"]), [api])) == is_cut
