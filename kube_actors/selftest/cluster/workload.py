"""The general workload: random changes to Deployments, Jobs, Services, pods and namespaces.

Names are reused after deletion, so that an old object's dependents meet its successor.
"""

from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import Propagation, StatusError, UnknownKind
from kube_actors.client import Client
from kube_actors.node.runtimes.simulated import ANNOTATION_PREFIX
from kube_actors.selftest.cluster.checkers.kinds import DEFINITIONS
from kube_actors.selftest.cluster.clients import NAMESPACE, Acknowledged, core_object
from kube_actors.selftest.cluster.history import Object

DEPLOYMENTS = 4
JOBS = 3
SPACES = 2
KINDS = 2
GAP_S = 1.5
GROUP = "simulated.example.com"
PODS_MAX = 38
"""The most pods at a time: six plus a surge of two per Deployment, and two per Job."""


class Workload:
    """A client that makes random changes to the cluster, pausing up to ``GAP_S`` between them.

    ``only`` may be "rollouts" (only Deployments) or "kinds" (only CRDs and their objects).
    """

    def __init__(
        self,
        client: Client,
        client_name: str,
        draw: Random,
        acked: Acknowledged,
        *,
        only: str = "",
        cpu_m: int = 50,
    ) -> None:
        """``cpu_m`` is what each pod asks for, in thousandths of a core."""
        self._client = client
        self._client_name = client_name
        self._random = draw
        self._acked = acked
        self._only = only
        self._cpu_m = cpu_m
        self._rollout_count = 0

    async def run(self) -> None:
        """Make random changes until cancelled, ignoring rejections."""
        while True:
            await anyio.sleep(self._random.uniform(0, GAP_S))
            step = self._choose_step()
            try:
                await step()
            except StatusError, ActorError, UnknownKind:
                continue

    def _choose_step(self) -> Callable[[], Awaitable[None]]:
        """Draw the next operation by relative weight, from those that ``only`` allows."""
        if self._only == "rollouts":
            return self._random.choices((self._create_deployment, self._start_rollout), (1, 6))[0]
        if self._only == "kinds":
            crd_steps = (self._create_crd, self._create_custom_object, self._delete_crd)
            return self._random.choices(crd_steps, (2, 6, 1))[0]
        weights: dict[Callable[[], Awaitable[None]], int] = {
            self._create_deployment: 5,
            self._scale: 4,
            self._start_rollout: 4,
            self._delete_deployment: 2,
            self._delete_pod: 3,
            self._run_job: 2,
            self._delete_job: 1,
            self._create_service: 2,
            self._delete_service: 1,
            self._create_namespace: 1,
            self._delete_namespace: 1,
            self._hold_lease: 2,
        }
        return self._random.choices(list(weights), list(weights.values()))[0]

    def _random_suffix(self, count: int) -> str:
        return str(self._random.randrange(count))

    async def _create(self, resource: str, obj: Object) -> None:
        self._acked.note(self._client_name, resource, await self._client.create(obj))

    async def _patch(self, resource: str, name: str, patch: Object) -> None:
        kind = resource.partition("/")[2]
        response = await self._client.patch(kind, name, patch, NAMESPACE)
        self._acked.note(self._client_name, resource, response)

    async def _create_deployment(self) -> None:
        """Create a Deployment with a random size, rolling update limits and readiness delay."""
        name = "web-" + self._random_suffix(DEPLOYMENTS)
        random = self._random
        rolling = random.choice(
            (
                {"maxSurge": 1, "maxUnavailable": 0},
                {"maxSurge": 0, "maxUnavailable": 1},
                {"maxSurge": "25%", "maxUnavailable": "25%"},
                {"maxSurge": 2, "maxUnavailable": 1},
            )
        )
        obj = deployment(
            name, random.randint(1, 6), rolling, ready_s=round(random.uniform(0, 1), 2)
        )
        await self._create("apps/deployments", self._with_cpu_requests(obj))

    async def _scale(self) -> None:
        name = "web-" + self._random_suffix(DEPLOYMENTS)
        await self._patch(
            "apps/deployments", name, {"spec": {"replicas": self._random.randint(0, 6)}}
        )

    def _with_cpu_requests(self, obj: Object) -> Object:
        for container in obj["spec"]["template"]["spec"]["containers"]:
            container["resources"] = {"requests": {"cpu": f"{self._cpu_m}m"}}
        return obj

    async def _start_rollout(self) -> None:
        self._rollout_count += 1
        annotations = {"rolled": f"{self._client_name}.{self._rollout_count}"}
        patch = {"spec": {"template": {"metadata": {"annotations": annotations}}}}
        await self._patch("apps/deployments", "web-" + self._random_suffix(DEPLOYMENTS), patch)

    async def _delete_deployment(self) -> None:
        propagation: Propagation = self._random.choice(("Background", "Foreground"))
        name = "web-" + self._random_suffix(DEPLOYMENTS)
        await self._client.delete("deployments", name, NAMESPACE, propagation=propagation)

    async def _delete_pod(self) -> None:
        pods = (await self._client.list("pods", NAMESPACE, resource_version="0"))["items"]
        if pods:
            name = self._random.choice(pods)["metadata"]["name"]
            await self._client.delete("pods", name, NAMESPACE, grace_period_s=1)

    async def _run_job(self) -> None:
        name = "task-" + self._random_suffix(JOBS)
        random = self._random
        obj = job(name, random.randint(1, 3), round(random.uniform(0, 2), 2))
        await self._create("batch/jobs", self._with_cpu_requests(obj))

    async def _delete_job(self) -> None:
        name = "task-" + self._random_suffix(JOBS)
        await self._client.delete("jobs", name, NAMESPACE, propagation="Background")

    async def _create_service(self) -> None:
        name = "web-" + self._random_suffix(DEPLOYMENTS)
        await self._create("core/services", service(name))

    async def _delete_service(self) -> None:
        await self._client.delete("services", "web-" + self._random_suffix(DEPLOYMENTS), NAMESPACE)

    async def _create_namespace(self) -> None:
        name = "space-" + self._random_suffix(SPACES)
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        await self._create("core/namespaces", namespace)
        configmap = core_object("ConfigMap", "content", name, data={"a": "b"})
        await self._create("core/configmaps", configmap)

    async def _delete_namespace(self) -> None:
        await self._client.delete("namespaces", "space-" + self._random_suffix(SPACES))

    async def _create_crd(self) -> None:
        await self._create(DEFINITIONS, definition("Kind" + self._random_suffix(KINDS)))

    async def _create_custom_object(self) -> None:
        kind = "Kind" + self._random_suffix(KINDS)
        name = f"{self._client_name}-{self._random_suffix(5)}"
        meta = {"name": name.replace("/", "-"), "namespace": NAMESPACE}
        custom = {"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": meta, "spec": {"a": "b"}}
        await self._create(f"{GROUP}/{kind.lower()}s", custom)

    async def _delete_crd(self) -> None:
        name = f"kind{self._random_suffix(KINDS)}s.{GROUP}"
        await self._client.delete("customresourcedefinitions", name)

    async def _hold_lease(self) -> None:
        """Make this client the holder of the shared Lease, by creating or patching it."""
        meta = {"name": "held", "namespace": NAMESPACE}
        spec = {
            "holderIdentity": self._client_name,
            "leaseDurationSeconds": self._random.randint(1, 60),
        }
        api = "coordination.k8s.io/v1"
        lease = {"apiVersion": api, "kind": "Lease", "metadata": meta, "spec": spec}
        try:
            await self._create("coordination.k8s.io/leases", lease)
        except StatusError:
            await self._patch("coordination.k8s.io/leases", "held", {"spec": spec})


def definition(kind: str) -> Object:
    """Return a CustomResourceDefinition for ``kind``, whose spec has one field."""
    plural = kind.lower() + "s"
    spec = {"type": "object", "properties": {"a": {"type": "string"}}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    names = {"plural": plural, "kind": kind}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{GROUP}"},
        "spec": {"group": GROUP, "names": names, "scope": "Namespaced", "versions": [version]},
    }


def pod_template(labels: dict[str, str], script: dict[str, str], **spec: Any) -> Object:
    """Return a pod template whose simulated container follows ``script``, e.g. {"ready-s": "2"}."""
    annotations = {f"{ANNOTATION_PREFIX}{key}": value for key, value in script.items()}
    container = {"name": "c", "image": "any"}
    return {
        "metadata": {"labels": labels, "annotations": annotations},
        "spec": {"containers": [container], "terminationGracePeriodSeconds": 1, **spec},
    }


def deployment(
    name: str, replicas: int, rolling: dict[str, Any] | None = None, *, ready_s: float = 0.0
) -> Object:
    """Return a Deployment whose pods are ready after ``ready_s`` seconds.

    ``rolling`` is its ``spec.strategy.rollingUpdate``; without it the defaults hold.
    """
    labels = {"app": name}
    template = pod_template(labels, {"ready-s": str(ready_s)})
    probe = {"httpGet": {"path": "/", "port": 80}, "periodSeconds": 1}
    template["spec"]["containers"][0]["readinessProbe"] = probe
    spec: Object = {
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "template": template,
    }
    if rolling is not None:
        spec["strategy"] = {"type": "RollingUpdate", "rollingUpdate": rolling}
    meta = {"name": name, "namespace": NAMESPACE}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": spec}


def job(name: str, completions: int, run_s: float) -> Object:
    """Return a Job with parallelism 2 whose pods each run for ``run_s`` seconds."""
    template = pod_template({"job": name}, {"run-s": str(run_s)}, restartPolicy="OnFailure")
    spec = {"completions": completions, "parallelism": 2, "template": template}
    meta = {"name": name, "namespace": NAMESPACE}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": spec}


def service(name: str) -> Object:
    """Return a Service on port 80 for the pods of the Deployment of that name."""
    spec = {"selector": {"app": name}, "ports": [{"port": 80}]}
    return core_object("Service", name, spec=spec)
