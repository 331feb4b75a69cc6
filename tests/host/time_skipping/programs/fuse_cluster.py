"""Runs a pod on a FUSE volume on skipped time, and prints what it observes as JSON.

Its arguments are the pod network, and a data directory. It ends by SIGKILL, under a slow disk.
"""

import json
import os
import signal
import sys
import time

import anyio

import kube_actors
from kube_actors.host import skipping_status

OBJECTS = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk}
provisioner: kube-actors.io/disk
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
  - {name: c, image: c, command: [sleep, "99999"], volumeMounts: [{name: data, mountPath: /data}]}
"""
APPENDS = "for n in `seq 150`; do echo >> /data/$0; done"


async def main(network, directory):
    seen = {}
    async with kube_actors.Cluster(1, 1, pod_network=network, data_dir=directory) as cluster:
        client, faults = cluster.client, cluster.faults

        async def shell(*words):
            done = await client.pod("db").exec(["sh", "-c", *words])
            return (done.stdout + done.stderr).decode().strip()

        await client.apply(OBJECTS)
        await cluster.wait_for("pod/db", "Ready", timeout_s=120)
        skipped_s = skipping_status().skipped_s
        await shell("for n in `seq 300`; do : > /data/file-$n; done")
        seen["skipped while opening"] = skipping_status().skipped_s - skipped_s

        with faults.disk_slow("pod/db", 100):
            began_s, skipped_s = time.time(), skipping_status().skipped_s
            await shell("echo > /data/slow")
            seen["slow write"] = time.time() - began_s
            seen["skipped while slow"] = skipping_status().skipped_s - skipped_s

        await shell(f"{APPENDS}; sync", "synced")
        await shell(f"{APPENDS}; sync -f /data", "synced")
        await shell("echo > /data/unsynced; sync -f /dev/shm")
        crash = faults.crash("node/node-1")
        seen["lost"] = sorted({loss.path for loss in crash.losses})
        await cluster.wait_for("pod/db", "jsonpath={.status.containerStatuses[0].restartCount}=1")
        await cluster.wait_for("pod/db", "Ready", timeout_s=120)
        seen["synced bytes"] = await shell("wc -c < /data/synced")
        seen["notes"] = skipping_status().notes

        handle = faults.disk_slow("pod/db", 1e6)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(shell, "echo > /data/slow")
            while not handle.affected:  # noqa: ASYNC110
                await anyio.sleep(0.1)
            print(json.dumps(seen), flush=True)
            os.kill(os.getpid(), signal.SIGKILL)


kube_actors.run(main, *sys.argv[1:], skip_idle=True)
