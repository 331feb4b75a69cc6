"""A cluster's timeouts and intervals."""

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.client import ElectionTimes
from kube_actors.cluster.config.validators import InvalidConfig, check_argument
from kube_actors.controllers import (
    NODE_MONITOR_GRACE_S,
    NODE_MONITOR_PERIOD_S,
)
from kube_actors.raft import RaftOptions
from kube_actors.serialization import checked_as

_MAY_BE_ZERO = (
    "default_toleration_s",
    "endpoint_lag_s",
    "node_grace_s",
    "restart_backoff_max_s",
    "restart_backoff_s",
    "shutdown_grace_s",
)


@checked_as(InvalidConfig)
@frozen
class Timings:
    """Configurable timeouts and intervals, in seconds; the defaults are Kubernetes'.

    Use ``quick`` for demos and tests in real time: failures are detected in a second or two instead
    of a minute. On virtual time the defaults cost nothing.

    ``endpoint_lag_s`` is the longest that a simulated node takes to route by changed endpoints.
    """

    lease_duration_s: float = 15.0
    renew_deadline_s: float = 10.0
    retry_period_s: float = 2.0
    node_lease_duration_s: float = 40.0
    node_heartbeat_s: float = 10.0
    node_grace_s: float = NODE_MONITOR_GRACE_S
    node_monitor_s: float = NODE_MONITOR_PERIOD_S
    default_toleration_s: int = 300
    restart_backoff_s: float = 10.0
    restart_backoff_max_s: float = 300.0
    store_tick_s: float = 0.05
    store_election_ticks: int = 10
    store_heartbeat_ticks: int = 2
    shutdown_grace_s: float = 10.0
    endpoint_lag_s: float = 0.5
    lazy_leases: bool = False
    """Leave the built-in components' Lease renewals unwritten while nobody could tell."""
    paced_controllers: bool = False
    """Run the built-in controllers no faster than kube-controller-manager runs its own."""

    def __attrs_post_init__(self) -> None:
        for name, value in attrs.asdict(self).items():
            if name in ("lazy_leases", "paced_controllers"):
                check_argument(isinstance(value, bool), name, "True or False", value)
                continue
            is_number = isinstance(value, int | float) and not isinstance(value, bool)
            check_argument(is_number, name, "a number", value)
            if name in _MAY_BE_ZERO:
                check_argument(value >= 0, name, "0 or more", value)
            else:
                check_argument(value > 0, name, "more than 0", value)
        lag_s = self.endpoint_lag_s
        check_argument(0 <= lag_s <= 3600, "endpoint_lag_s", "from 0 to 3600 seconds", lag_s)

    def check_together(self) -> None:
        """Raise InvalidConfig if no leader can be elected, or nodes would keep timing out."""
        try:
            _ = self.election
        except ValueError as error:
            raise InvalidConfig(f"timings: {error}") from None
        if self.node_grace_s < self.node_heartbeat_s:
            raise InvalidConfig(
                f"timings: healthy nodes would turn NotReady: make node_grace_s "
                f"({self.node_grace_s:g}) longer than node_heartbeat_s ({self.node_heartbeat_s:g})",
            )

    @property
    def election(self) -> ElectionTimes:
        """Leader election timings of the controllers and schedulers."""
        return ElectionTimes(self.lease_duration_s, self.renew_deadline_s, self.retry_period_s)

    @property
    def raft(self) -> RaftOptions:
        """The store's Raft options by these timings, used unless ``Cluster`` is given ``raft``."""
        return RaftOptions(
            tick_s=self.store_tick_s,
            election_ticks=int(self.store_election_ticks),
            heartbeat_ticks=int(self.store_heartbeat_ticks),
        )

    @classmethod
    def quick(cls) -> "Timings":
        """Return short timeouts for demos and tests, which detect failures within seconds.

        The cost is that a brief stall is more often mistaken for a failure.
        """
        return cls(
            lease_duration_s=3.0,
            renew_deadline_s=2.0,
            retry_period_s=0.5,
            node_lease_duration_s=4.0,
            node_heartbeat_s=1.0,
            node_grace_s=3.0,
            node_monitor_s=0.5,
            default_toleration_s=2,
            restart_backoff_s=0.5,
            restart_backoff_max_s=10.0,
            shutdown_grace_s=2.0,
            endpoint_lag_s=0.1,
        )
