"""Leader election with a Lease; standby candidates only poll it.

The decision logic is pure and uses only the candidate's own clock.
"""

from kube_actors.client.election.lazy_leases import LazyLeases, Renewal
from kube_actors.client.election.leader_elector import ElectionTimes, LeaderElector

__all__ = ["ElectionTimes", "LazyLeases", "LeaderElector", "Renewal"]
