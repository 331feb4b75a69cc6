"""Installs a chaos test's manifests and Helm charts in a cluster, in the given order."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

from kube_actors.api import BUILTIN, Object, StatusError
from kube_actors.apiserver import AdmissionContext, Mutating
from kube_actors.chaos.plan import Chart, Plan, patched
from kube_actors.chaos.run.targets import require_port
from kube_actors.client import Client, apply_all, objects_of, read_manifest
from kube_actors.cluster import ADMIN_USER

_ADAPTED: Final = (
    *("cronjobs", "daemonsets", "deployments", "jobs", "persistentvolumes", "pods"),
    *("replicasets", "replicationcontrollers", "statefulsets"),
)


def all_objects(plan: Plan) -> list[Object]:
    """Return the plan's manifests, and the Helm hooks of the charts that will be installed."""
    hooks = (hook for chart in plan.installed_charts for hook in chart.hooks)
    return [*objects_of(plan.manifests), *hooks]


def chart_admission(plan: Plan) -> list[Mutating]:
    """Return admission functions that modify the objects that Helm creates or upgrades.

    They make the same changes that were made to the plan's manifests, such as suggested fixes.

    A post-renderer would not work, because Helm 3 does not pass hooks to it.
    """

    def adapt(obj: Object, request: AdmissionContext) -> None:
        if request.operation == "UPDATE" and request.user != ADMIN_USER:
            return  # A controller has made this change, and not Helm.
        changed = plan.adapt(obj) if plan.adapt else obj
        obj.update(patched([changed], plan.patches, request.namespace)[0])

    resources = [*_ADAPTED] if plan.adapt else []
    resources += (BUILTIN.of(patch).group_resource for patch in plan.patches)
    if not (resources and plan.installed_charts):
        return []
    if plan.upgrade_objects:
        return [Mutating(resources, adapt, operations=("CREATE", "UPDATE"))]
    return [Mutating(resources, adapt, operations="CREATE")]


async def install(
    plan: Plan, client: Client, helm: Callable[[Chart], Awaitable[None]] | None = None
) -> None:
    """Install the plan's manifests and charts, creating their namespaces first.

    If ``helm`` is None, the charts' rendered objects are applied instead.
    """
    charts = plan.installed_charts if helm else ()
    for namespace in _namespaces(plan, charts):
        await client.apply(namespace)
    manifests: Sequence[Any] = read_manifest(plan.manifests)
    done = 0
    for chart in charts:
        assert helm is not None
        await apply_all(client, manifests[done : chart.span.start], plan.namespace)
        await helm(chart)
        done = chart.span.stop
    await apply_all(client, manifests[done:], plan.namespace)
    for probe in plan.probes:
        require_port(probe, await client.get("services", probe.service, probe.namespace))
    for request in (plan.requests.write, plan.requests.read) if plan.requests else ():
        target = request.target
        try:
            service = await client.get("services", target.service, target.namespace)
        except StatusError as error:
            raise ValueError(f"--requests: {target}: {error.message}") from None
        require_port(target, service, "--requests:")


def _namespaces(plan: Plan, charts: Sequence[Chart]) -> list[Object]:
    """Return the namespaces to create first, except those that a chart defines itself."""
    objects = all_objects(plan)
    used = {(obj.get("metadata") or {}).get("namespace") or plan.namespace for obj in objects}
    used |= {plan.namespace} if charts else set()
    found: dict[str, Object] = {name: {} for name in sorted(used - {"default"}, key=str)}
    for chart in charts:
        for obj in (objects[n] for n in chart.span if objects[n].get("kind") == "Namespace"):
            release = {"release-name": chart.release, "release-namespace": plan.namespace}
            found[(obj.get("metadata") or {}).get("name", "")] = {
                "labels": {"app.kubernetes.io/managed-by": "Helm"},
                "annotations": {f"meta.helm.sh/{key}": text for key, text in release.items()},
            }
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, **metadata}}
        for name, metadata in found.items()
    ]
