"""Workload that deletes claims and service accounts while they are in use.

It reuses a few names at once. ``ClaimsStay`` checks the result.
"""

from contextlib import suppress
from random import Random

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.client import Client
from kube_actors.selftest.cluster.clients import NAMESPACE, core_object
from kube_actors.selftest.cluster.history import Object
from kube_actors.selftest.cluster.simulator import ClusterSimulation

USERS = 2
NAMES = 2


async def claim_and_release(simulation: ClusterSimulation) -> None:
    """Run all clients during the fault phase."""
    with anyio.move_on_after(simulation.plan.shape.faults_s):
        await simulation.run_clients("claimant", USERS, _claim)


async def _claim(client: Client, number: int, random: Random) -> None:
    """Make random changes until cancelled, ignoring rejections."""
    while True:
        await anyio.sleep(random.uniform(0.05, 0.3))
        with suppress(StatusError, ActorError):  # The name is taken or gone, or a fault interfered.
            await _step(client, f"data-{random.randrange(NAMES)}", random.random())


async def _step(client: Client, name: str, choice: float) -> None:
    """Create or delete a claim, pod or service account, as ``choice`` (0 to 1) selects."""
    if choice < 0.25:
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        await client.create(core_object("PersistentVolumeClaim", name, spec=spec))
    elif choice < 0.5:
        await client.create(_pod(name))
    elif choice < 0.6:
        await client.delete("pods", name, NAMESPACE, grace_period_s=1)
    elif choice < 0.75:
        await client.delete("persistentvolumeclaims", name, NAMESPACE)
    elif choice < 0.9:
        await client.apply(core_object("ServiceAccount", name))
        secret = core_object("Secret", name, type="kubernetes.io/service-account-token")
        secret["metadata"]["annotations"] = {"kubernetes.io/service-account.name": name}
        await client.create(secret)
    else:
        await client.delete("serviceaccounts", name, NAMESPACE)


def _pod(claim: str) -> Object:
    """Return a pod that uses ``claim``, already bound because nothing provisions its volume."""
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": claim}}
    spec = {"nodeName": "node-1", "containers": [{"name": "c", "image": "any"}]}
    return core_object("Pod", claim, spec={**spec, "volumes": [volume]})
