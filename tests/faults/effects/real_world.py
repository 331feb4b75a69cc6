"""The world of ``world.py`` with process pods in the namespace network, in real time."""

import socket
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import anyio
import pytest

from kube_actors import Cluster, InvalidConfig, PythonImage, Timings
from kube_actors.host.features import FUSE
from kube_actors.net.outbound import connect_socket
from kube_actors.node.runtimes import namespaces_unavailable
from tests.faults.effects.world import SLOW_S, World, workload

PEER = """
apiVersion: v1
kind: Pod
metadata: {name: peer, labels: {app: peer}}
spec:
  nodeName: node-2
  containers:
  - name: main
    image: subject
    command:
    - python
    - -c
    - |
      import socket
      sock = socket.socket(type=socket.SOCK_DGRAM)
      sock.bind(("", 9))
      while True:
          sock.sendto(*sock.recvfrom(1))
---
apiVersion: v1
kind: Service
metadata: {name: peer}
spec: {selector: {app: peer}, ports: [{port: 9, protocol: UDP}]}
"""
CLAIM = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fuse}
provisioner: kube-actors.io/fuse
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: fuse, accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}
"""


class RealWorld(World):
    async def _get(self, path):
        """Ask the subject through a socket in the network namespace of the pod "peer"."""
        self._ip = (await self._pod()).get("status", {}).get("podIP") or self._ip
        wiring, began_s = self.cluster.wiring, anyio.current_time()
        sock = wiring.fabric.socket(wiring.nodes["node-2"].pods[0].number, socket.SOCK_STREAM)
        try:
            with anyio.fail_after(4):
                async with await connect_socket(sock, self._ip, 80) as stream:
                    await stream.send(f"GET /{path} HTTP/1.0\r\n\r\n".encode())
                    response = b"".join([chunk async for chunk in stream]).decode()
        except anyio.BrokenResourceError:
            return "reset"
        except OSError as error:
            words = {TimeoutError: "timeout", ConnectionRefusedError: "refused"}
            return words.get(type(error), "unreachable")
        # The datagrams' own lookups are held up too, which is not what they observe.
        is_slow = anyio.current_time() - began_s > SLOW_S and path != "datagrams"
        return "slow" if is_slow else response.partition("\r\n\r\n")[2]


@asynccontextmanager
async def real_world(*, has_fuse=False):
    """Yield a world whose subject is a process on node-1, or skip the test."""
    if refused := namespaces_unavailable() or (has_fuse and FUSE.obstacle()):
        pytest.skip(refused)
    images = {"subject": PythonImage(Path(__file__).parent, working_dir="/app")}
    timings = Timings(restart_backoff_s=0.5, restart_backoff_max_s=1, node_grace_s=600)
    async with AsyncExitStack() as stack:
        try:
            cluster = await stack.enter_async_context(
                Cluster(
                    1,
                    2,
                    pod_network="namespaces",
                    images=images,
                    timings=timings,
                    ready_timeout_s=120,
                )
            )
        except InvalidConfig as lacking:
            pytest.skip(str(lacking))
        await cluster.client.apply(PEER)
        subject = workload()
        if has_fuse:
            await cluster.client.apply(CLAIM)
            volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
            subject["spec"]["template"]["spec"]["volumes"] = [volume]
        await cluster.client.apply(subject)
        await cluster.wait_for("pod/peer", "Ready", timeout_s=120)
        await cluster.wait_for("deployment/subject", "Available", timeout_s=120)
        yield RealWorld(cluster, {})
