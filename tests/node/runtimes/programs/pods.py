"""Manifests and observers of pods that run the image "app"."""

import pytest

needs_linux = pytest.mark.linux("its behaviour as the reference")


def python(code):
    return ["python", "-c", f"import os, signal, socket, sys, time\n{code}"]


def sh(script, *arguments):
    return ["sh", "-c", script, *arguments]


def container(name, command, **fields):
    mounts = [{"name": "data", "mountPath": "/data"}, *fields.pop("mounts", ())]
    return {"name": name, "image": "app:7", "command": command, "volumeMounts": mounts, **fields}


def pod(name, command, spec=(), data=None, **fields):
    volumes = [
        {"name": "data", **(data or {"emptyDir": {}})},
        {"name": "config", "configMap": {"name": "config", "optional": True}},
    ]
    containers = [container("main", command, **fields)]
    spec = {"restartPolicy": "Never", "volumes": volumes, "containers": containers, **dict(spec)}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def config_map(**data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config"}, "data": data}


async def termination(cluster, name):
    def has_ended(pod):
        return pod["status"]["phase"] in ("Succeeded", "Failed")

    ended = await cluster.wait_for(f"pod/{name}", has_ended, timeout_s=240)
    return ended["status"]["containerStatuses"][0]["state"]["terminated"]


async def output(cluster, name):
    """Return the lines of a pod's log, without the simulation's notes."""
    lines = (await cluster.pod(name).logs(container="main")).splitlines()
    return [line for line in lines if not line.startswith("kube-actors: ")]
