"""etcd's services over the store: KV, Watch, Lease, Cluster, Maintenance, Auth, Lock and Election.

Each method validates the request as etcd does, runs it on the store as the calling user, and
returns etcd's responses and error messages. The gRPC health service is here too.
"""

from kube_actors.etcd.services.administration import Administration
from kube_actors.etcd.services.auth import AuthService
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.cluster import ClusterService
from kube_actors.etcd.services.concurrency import ConcurrencyService
from kube_actors.etcd.services.health import HealthService
from kube_actors.etcd.services.kv import KvService
from kube_actors.etcd.services.leader_guard import LeaderGuard
from kube_actors.etcd.services.lease import LeaseService
from kube_actors.etcd.services.maintenance import VERSION, MaintenanceService
from kube_actors.etcd.services.origin import CLUSTER_ID, Origin
from kube_actors.etcd.services.passwords import Entropy
from kube_actors.etcd.services.watch import WatchService

__all__ = [
    "AuthService",
    "CLUSTER_ID",
    "ClusterService",
    "ConcurrencyService",
    "HealthService",
    "KvService",
    "LeaderGuard",
    "LeaseService",
    "MaintenanceService",
    "Origin",
    "Administration",
    "Entropy",
    "VERSION",
    "Authenticator",
    "WatchService",
]
