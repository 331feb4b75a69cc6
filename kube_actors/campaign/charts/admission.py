"""Finds out whether a cluster would start the pod of a Deployment or StatefulSet."""

import re
from contextlib import suppress
from typing import TYPE_CHECKING

from kube_actors.api import Object, StatusError

if TYPE_CHECKING:
    from kube_actors.client import Client

_REJECTIONS = (400, 403, 422)
"""The codes of validation and admission. A webhook that is down gives 500, and proves nothing."""
_QUOTA_IN_USE = re.compile(r"exceeded quota.* used: \S*=[1-9]")
_QUOTA_TIMEOUT_S = 30.0


def is_webhook(obj: Object) -> bool:
    """Check whether an object configures mutating or validating admission webhooks."""
    return str(obj["kind"]).endswith("WebhookConfiguration")


async def pod_obstacles(client: "Client", workload: Object) -> list[str]:
    """Return the reasons why a workload's pod would never start. Nothing is written.

    The API server judges the pod in a dry run, so its admission plugins and policies all apply.
    """
    namespace, spec = workload["metadata"]["namespace"], workload["spec"]
    pod = _pod_of(workload)
    obstacles = [f"the {workload['kind']} has replicas: 0"] if spec.get("replicas") == 0 else []
    if rejection := await _rejection(client, pod):
        obstacles.append(rejection)
    claims = (await client.list("persistentvolumeclaims", namespace))["items"]
    existing = {claim["metadata"]["name"] for claim in claims}
    for volume in pod["spec"]["volumes"]:
        name = (volume.get("persistentVolumeClaim") or {}).get("claimName")
        if name and name not in existing:
            obstacles.append(f"the PersistentVolumeClaim {name} does not exist")
    return obstacles


def _pod_of(workload: Object) -> Object:
    """Build a workload's pod, with empty volumes in place of a StatefulSet's volume claims."""
    template, own = workload["spec"]["template"], workload["metadata"]
    volumes = {each.get("name"): each for each in template["spec"].get("volumes") or ()}
    for claim in workload["spec"].get("volumeClaimTemplates") or ():
        name = (claim.get("metadata") or {}).get("name")
        volumes[name] = {"name": name, "emptyDir": {}}
    identity = {"name": f"{own['name']}-0", "namespace": own["namespace"]}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": (template.get("metadata") or {}) | identity,
        "spec": template["spec"] | {"volumes": list(volumes.values())},
    }


async def _rejection(client: "Client", pod: Object) -> str | None:
    """Create a pod in a dry run; return the API server's message if it rejects the pod, or None."""
    namespace = pod["metadata"]["namespace"]
    # A new quota has no effect until its controller has written the status.
    for quota in (await client.list("resourcequotas", namespace))["items"]:
        if (quota.get("spec") or {}).get("hard"):
            target = f"resourcequotas/{quota['metadata']['name']}"
            with suppress(TimeoutError):
                await client.wait_for(
                    target,
                    "jsonpath={.status.used}",
                    namespace=namespace,
                    timeout_s=_QUOTA_TIMEOUT_S,
                )
    try:
        await client.create(pod, dry_run=True)
    except StatusError as error:
        # The pods that use the quota may include a stand-in for this very pod.
        if error.code in _REJECTIONS and not _QUOTA_IN_USE.search(error.message):
            return error.message
    return None
