"""Every default time and rate is the one in the ``--help`` of Kubernetes' own programs."""

import re
import subprocess
from typing import Any

import attrs
import pytest

from kube_actors import Timings
from kube_actors.apiserver import ApiServerConfig
from kube_actors.apiserver.endpoints.streaming.connection import IDLE_S
from kube_actors.apiserver.verbs.admission.webhooks import REQUEST_S
from kube_actors.apiserver.verbs.usage import PATIENCE_S
from kube_actors.client import ElectionTimes
from kube_actors.controllers import ControllersConfig
from kube_actors.controllers.autoscaling import autoscaler, behavior, replicas
from kube_actors.controllers.certificates.requests import VALID_S
from kube_actors.controllers.namespaces.quota import RESYNC_S
from kube_actors.controllers.nodes import Grace, zones
from kube_actors.node import KubeletConfig
from kube_actors.node.runtimes.cri.engine import CALL_S
from kube_actors.node.serving.usage import WINDOW_S
from kube_actors.scheduler import queue
from kube_actors.scheduler.configuration.process import _TIMES_S
from kube_actors.serialization import go_duration_s
from tests.support.programs import find_program


def default(cls: Any, name: str) -> Any:
    return attrs.fields_dict(cls)[name].default


TIMINGS, ELECTION, CONTROLLERS = Timings(), ElectionTimes(), ControllersConfig(1, ("apiserver/1",))
ELECTIONS = {
    "leader-elect-lease-duration": (
        TIMINGS.lease_duration_s,
        ELECTION.lease_duration_s,
        _TIMES_S["leaseDuration"],
    ),
    "leader-elect-renew-deadline": (
        TIMINGS.renew_deadline_s,
        ELECTION.renew_deadline_s,
        _TIMES_S["renewDeadline"],
    ),
    "leader-elect-retry-period": (
        TIMINGS.retry_period_s,
        ELECTION.retry_period_s,
        _TIMES_S["retryPeriod"],
    ),
}
TOLERATION = TIMINGS.default_toleration_s, default(ApiServerConfig, "toleration_s")
OURS: dict[str, dict[str, tuple[float, ...]]] = {
    "kube-controller-manager": {
        **ELECTIONS,
        "node-monitor-grace-period": (
            TIMINGS.node_grace_s,
            CONTROLLERS.node_grace_s,
            Grace().node_s,
        ),
        "node-monitor-period": (TIMINGS.node_monitor_s, CONTROLLERS.node_monitor_s),
        "node-startup-grace-period": (CONTROLLERS.node_startup_grace_s,),
        "node-eviction-rate": (1 / zones.EVICTION_S,),
        "secondary-node-eviction-rate": (1 / zones.SLOW_EVICTION_S,),
        "large-cluster-size-threshold": (zones.LARGE_ZONE_NODES,),
        "unhealthy-zone-threshold": (zones.LOST_SHARE,),
        "terminated-pod-gc-threshold": (CONTROLLERS.terminated_pods_max,),
        "cluster-signing-duration": (VALID_S,),
        "resource-quota-sync-period": (RESYNC_S,),
        "horizontal-pod-autoscaler-sync-period": (autoscaler.PERIOD_S,),
        "horizontal-pod-autoscaler-downscale-stabilization": (behavior.DOWN_WINDOW_S,),
        "horizontal-pod-autoscaler-cpu-initialization-period": (replicas.CPU_INITIALIZATION_S,),
        "horizontal-pod-autoscaler-initial-readiness-delay": (replicas.FIRST_READINESS_S,),
        "horizontal-pod-autoscaler-tolerance": attrs.astuple(replicas.Tolerance()),
    },
    "kube-scheduler": {
        **ELECTIONS,
        "pod-max-in-unschedulable-pods-duration": (
            default(queue.QueueTimes, "unschedulable_flush_s"),
        ),
    },
    "kube-apiserver": {
        "default-not-ready-toleration-seconds": TOLERATION,
        "default-unreachable-toleration-seconds": TOLERATION,
        "etcd-compaction-interval": (default(ApiServerConfig, "compact_interval_s"),),
        "event-ttl": (default(ApiServerConfig, "event_ttl_s"),),
        "min-request-timeout": (default(ApiServerConfig, "watch_timeout_s"),),
        "request-timeout": (REQUEST_S,),
        "kubelet-timeout": (PATIENCE_S,),
    },
    "kubelet": {
        "node-status-update-frequency": (
            TIMINGS.node_heartbeat_s,
            default(KubeletConfig, "lease_renew_s"),
        ),
        "eviction-pressure-transition-period": (default(KubeletConfig, "pressure_transition_s"),),
        "housekeeping-interval": (WINDOW_S,),
        "runtime-request-timeout": (CALL_S,),
        "streaming-connection-idle-timeout": (IDLE_S,),
    },
}
"""Each flag, with every place that holds its default here."""
WITHOUT_COUNTERPART = {
    "caches of remote authentication and authorization": r".*webhook-cache-.*",
    "resyncs, where a watch event does the work here": (
        r"min-resync-period|(attach-detach-reconcile|namespace|pvclaimbinder)-sync-period"
        r"|sync-frequency|global-housekeeping-interval"
    ),
    "connections to etcd": r"etcd-.*(poll|check).*|storage-initialization-timeout",
    "features that are not implemented": (
        r"audit-webhook-.*|coordinated-leadership-.*|route-reconciliation-period"
        r"|legacy-service-account-.*|cpu-manager-.*|(file|http)-check-frequency"
        r"|minimum-image-ttl-duration|storage-driver-.*|volume-stats-agg-period"
    ),
    "settings that delay nothing in a cluster": r"log-flush-frequency|cpu-cfs-quota-period",
}
_FLAG = re.compile(r"^ +--(\S+) (duration|float32|float|int32|int) .*\(default (\S+)\)", re.M)


@pytest.mark.parametrize(
    "program", [pytest.param(name, marks=pytest.mark.system(name)) for name in OURS]
)
def test_defaults_are_those_of_kubernetes(program: str) -> None:
    command = [find_program(program) or program, "--help"]
    flags = _FLAG.findall(subprocess.check_output(command, text=True, stderr=subprocess.STDOUT))
    theirs = {
        name: go_duration_s(text) if kind == "duration" else float(text)
        for name, kind, text in flags
    }
    ours = {name: set(values) for name, values in OURS[program].items()}
    assert ours == {name: {theirs[name]} for name in ours}
    others = {name for name, kind, _ in flags if kind == "duration"} - ours.keys()
    excused = re.compile("|".join(WITHOUT_COUNTERPART.values()))
    assert not {name for name in others if not excused.fullmatch(name)}
