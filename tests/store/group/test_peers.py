"""Liveness probes between peers, and detection of quorum loss."""

from kube_actors.raft import ConfigState
from kube_actors.store.group.peers import Peers


def test_silent_peers_are_probed_more_often_without_quorum() -> None:
    peers = Peers(1, ConfigState((1, 2, 3, 4, 5)), lost_ticks=10)
    assert peers.due_for_probe() == [2, 3, 4, 5]
    probes: list[int] = []
    for _ in range(20):
        peers.tick()
        peers.record_contact(2)
        peers.record_contact(3)
        probes += peers.due_for_probe()
    assert peers.has_quorum
    assert probes == [4, 5] * 4
    for _ in range(11):
        peers.tick()
    assert not peers.has_quorum
    peers.due_for_probe()
    peers.tick()
    assert peers.due_for_probe() == [2, 3, 4, 5]


def test_has_quorum_ignores_learners_and_needs_both_joint_majorities() -> None:
    peers = Peers(1, ConfigState((1, 2, 3), learners=(4,)), lost_ticks=10)
    for _ in range(11):
        peers.tick()
    peers.record_contact(4)
    assert (peers.answering, peers.voters, peers.has_quorum) == (1, 3, False)
    peers.record_contact(2)
    assert peers.has_quorum
    peers.follow(ConfigState((1, 2, 4), voters_outgoing=(1, 3, 5)))
    assert peers.has_quorum, "nobody who is new is missed at once"
    for _ in range(11):
        peers.tick()
    peers.record_contact(2)
    assert not peers.has_quorum
    peers.record_contact(3)
    assert peers.has_quorum
    assert (peers.answering, peers.voters) == (3, 5)


def test_only_one_of_two_silent_peers_probes() -> None:
    config = ConfigState((1, 2, 3))
    smaller, larger = (Peers(member, config, lost_ticks=10) for member in (2, 3))
    probes = {2: 0, 3: 0}
    for peers in (smaller, larger):
        peers.due_for_probe()
    for _ in range(100):
        for member, peers, other in ((2, smaller, larger), (3, larger, smaller)):
            peers.tick()
            peers.record_contact(1)
            if peers.due_for_probe():
                probes[member] += 1
                other.record_handshake(member, 1)
                peers.record_handshake(5 - member, 1)
    assert probes == {2: 20, 3: 0}


def test_cached_quorum_expires_when_a_required_peer_times_out() -> None:
    peers = Peers(1, ConfigState((1, 2, 3, 4, 5)), lost_ticks=10)
    ticks_with_quorum = []
    for tick in range(1, 31):
        peers.tick()
        peers.record_contact(2)
        if tick == 7:
            peers.record_contact(3)
        if peers.has_quorum:
            ticks_with_quorum.append(tick)
    assert ticks_with_quorum == list(range(1, 7 + 10 + 1))
