"""The lease checker compares the readings of skewed and drifting clocks in true time."""

import anyio
import pytest

from kube_actors._base.invariants import Violations
from kube_actors.cluster import Cluster
from kube_actors.faults import ClockDrift
from kube_actors.selftest.cluster import INVARIANTS, Change
from kube_actors.selftest.cluster.checkers.leases import LeaseExclusive
from kube_actors.selftest.cluster.faults import ClockHistory

LEASE = "/registry/coordination.k8s.io/leases/kube-system/kube-scheduler"


@pytest.mark.anyio
async def test_a_reading_of_a_faulty_clock_is_converted_to_true_time() -> None:
    async with Cluster(1, 0, listen=None) as cluster:
        history = ClockHistory()
        faults = cluster.faults
        history.follow(cluster)
        clock = faults.clocks.at("master/1")
        readings = []

        async def read() -> None:
            await anyio.sleep(3)
            readings.append((cluster.system.clock.now(), clock.now()))
            await anyio.sleep(1)

        await read()
        faults.clock_skew("master/1", 20)
        await read()
        with faults.inject(ClockDrift("master/1", 1.25, keep_offset=True)):
            await read()
        await read()
        offsets = [read_s - true_s for true_s, read_s in readings]
        assert offsets == pytest.approx([0, 20, 20.75, 21], abs=1e-3)
        for true_s, read_s in readings:
            assert history.true_s("master-1", read_s) == pytest.approx(true_s, abs=1e-3)


@pytest.mark.parametrize(
    ("after_s", "released", "violation_count"), [(1.9, False, 1), (2.1, False, 0), (0.1, True, 0)]
)
def test_lease_takeover_before_the_renew_deadline_is_a_violation(
    after_s: float, released: bool, violation_count: int
) -> None:
    violations = Violations(INVARIANTS)
    skew_s = {"master-1": 0.0, "master-2": 50.0}
    checker = LeaseExclusive(violations, 2.0, lambda holder, read_s: read_s - skew_s[holder])

    def write_lease(holder: str, seconds: float) -> None:
        spec = {"holderIdentity": holder, "renewTime": f"2026-01-01T00:00:{seconds:09.6f}Z"}
        checker(Change(1, LEASE, b"", {"spec": spec}, None))

    write_lease("master-1", 1.0)
    write_lease("master-1", 3.0)
    if released:
        write_lease("", 3.0)
    write_lease("master-2", 3.0 + after_s + 50.0)
    assert len(violations.first) == violation_count
    assert checker.handed_over == (0 if released else 1)
