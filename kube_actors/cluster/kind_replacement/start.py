"""The default runtime of a test cluster, the wait after its start, and its description."""

from typing import Final

from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.config.nodes import RuntimeName
from kube_actors.host import runs_processes

_DEFAULTS: Final = {
    "serviceaccount": "serviceaccount/default",
    "root-ca-certificate-publisher": "configmap/kube-root-ca.crt",
}
"""The object that each controller adds to every namespace."""
_PLACEHOLDER: Final = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: placeholder, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: placeholder}}
  template:
    metadata: {labels: {k8s-app: placeholder}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers: [{name: pause, image: pause}]
"""


def machine_runtime() -> RuntimeName:
    """Return the default runtime of commands: real pods where they can run, else simulated ones."""
    return "process" if runs_processes() else "simulated"


async def wait_for_defaults(cluster: Cluster) -> None:
    """Wait for the objects that controllers add to a new cluster, which a first pod needs."""
    await cluster.wiring.started()
    targets = [target for name, target in _DEFAULTS.items() if cluster.config.runs_controller(name)]
    for namespace in await cluster.client.items("namespaces"):
        if "deletionTimestamp" not in namespace["metadata"]:
            for target in targets:
                await cluster.wait_for(target, "create", namespace=namespace["metadata"]["name"])


async def prepare_for_tests(cluster: Cluster) -> None:
    """Wait for the default objects, and put an idle pod into kube-system.

    Suites that were written for kind list that namespace to get some pod, and our components are
    not pods. It is left out where it would outlive the run, or would need an image to be pulled.
    """
    await wait_for_defaults(cluster)
    runtimes = {node.runtime for node in cluster.config.nodes}
    is_temporary = not cluster._plan.is_durable
    gets_pod = all(map(cluster.config.runs_controller, ("deployment", "replicaset")))
    if is_temporary and gets_pod and runtimes and runtimes <= {"process", "simulated"}:
        await cluster.client.apply(_PLACEHOLDER)
        has_pod = "jsonpath={.status.replicas}=1"
        await cluster.wait_for("deployment/placeholder", has_pod, namespace="kube-system")


def describe_size(config: ClusterConfig) -> str:
    """Return a phrase such as "1 master and 3 nodes"."""
    counts = (("master", config.masters), ("node", len(config.nodes)))
    return " and ".join(f"{count} {noun}{'' if count == 1 else 's'}" for noun, count in counts)


def describe_cluster(cluster: Cluster) -> str:
    """Return one line with a running cluster's size, address and pod network."""
    start = f"{describe_size(cluster.config)} at {cluster.url}"
    pods = describe_pods(cluster) if cluster.config.nodes else ""
    return "; ".join(filter(None, (start, pods, describe_switches(cluster.config))))


def describe_switches(config: ClusterConfig) -> str:
    """Say which parts of the control plane are switched off, or return ""."""
    switches = ",".join(each for each in config.controllers if isinstance(each, str))
    parts = (switches and f"controllers: {switches}", "" if config.schedules else "no scheduler")
    return "; ".join(filter(None, parts))


def describe_pods(cluster: Cluster) -> str:
    """Say which pod network a running cluster has, or that its pods are simulated, and why."""
    if not cluster.wiring.plan.real:
        return "pods are simulated" + ("" if runs_processes() else ", because real pods need Linux")
    if cluster.wiring.fabric is not None:
        return "pod network: namespaces (each pod has its own ports)"
    loopback = "pod network: loopback (pods share this machine's ports)"
    return ": ".join(filter(None, (loopback, cluster.wiring.fallback_reason)))
