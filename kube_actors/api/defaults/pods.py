"""Defaults for pods and pod templates.

The rules are those of ``pkg/apis/core/v1`` (defaults). A pod gets a few that a template does not,
so that a new default never changes stored templates.
"""

from collections.abc import Mapping
from typing import Any

from kube_actors.api.containers import CONTAINER_LISTS
from kube_actors.api.copy_on_write import (
    Tree,
    dropped,
    edited,
    edited_at,
    edited_each,
    filled,
    nonzero,
    replaced,
)
from kube_actors.api.names import is_image

_POD_SPEC = {
    "dnsPolicy": "ClusterFirst",
    "restartPolicy": "Always",
    "schedulerName": "default-scheduler",
    "securityContext": {},
    "terminationGracePeriodSeconds": 30,
}
_PROBE = {"timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3}
_HTTP_GET = {"path": "/", "scheme": "HTTP"}
_CONTAINER = {
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
}
_MODE = {"defaultMode": 420}
_VOLUME_FIELDS: dict[str, Mapping[str, Any]] = {
    "secret": _MODE,
    "configMap": _MODE,
    "downwardAPI": _MODE,
    "projected": _MODE,
    "hostPath": {},
    "iscsi": {"iscsiInterface": "default"},
    "rbd": {"pool": "rbd", "user": "admin", "keyring": "/etc/ceph/keyring"},
    "azureDisk": {"cachingMode": "ReadWrite", "fsType": "ext4", "kind": "Shared"},
    "scaleIO": {"storageMode": "ThinProvisioned", "fsType": "xfs"},
}


def pull_policy(image: str) -> str:
    """Return the default ``imagePullPolicy`` of a container image.

    It is Always for the tag ``latest`` or an image without tag and digest, otherwise IfNotPresent.
    """
    if not is_image(image) or ("@" in image and ":latest@" not in image):
        return "IfNotPresent"
    tag = image.partition("@")[0].rsplit("/", 1)[-1].partition(":")[2]
    return "Always" if tag in {"", "latest"} else "IfNotPresent"


def _handler(tree: Tree) -> Tree:
    tree = edited(tree, "httpGet", lambda action: filled(action, _HTTP_GET))
    if isinstance(tree.get("grpc"), dict) and "service" not in tree["grpc"]:
        tree = replaced(tree, "grpc", {**tree["grpc"], "service": ""})
    return tree


def _probe(tree: Tree) -> Tree:
    return _handler(nonzero(tree, _PROBE))


def _field_ref(tree: Tree) -> Tree:
    return edited(tree, "fieldRef", lambda ref: filled(ref, {"apiVersion": "v1"}))


def _source(tree: Tree) -> Tree:
    return edited(_field_ref(tree), "fileKeyRef", lambda ref: filled(ref, {"optional": False}))


def _port(tree: Tree) -> Tree:
    return filled(tree, {"protocol": "TCP"})


def _variable(tree: Tree) -> Tree:
    return edited(tree, "valueFrom", _source) if "valueFrom" in tree else tree


def container(tree: Tree) -> Tree:
    """Apply the defaults of a regular, init or ephemeral container.

    This includes its ports, probes, lifecycle hooks and image pull policy.
    """
    tree = filled(tree, _CONTAINER)
    if not tree.get("imagePullPolicy"):
        tree = {**tree, "imagePullPolicy": pull_policy(tree.get("image", ""))}
    tree = edited_each(tree, "ports", _port)
    tree = edited_each(tree, "env", _variable)
    for probe in ("livenessProbe", "readinessProbe", "startupProbe"):
        tree = edited(tree, probe, _probe)
    if "lifecycle" in tree:
        for hook in ("postStart", "preStop"):
            tree = edited_at(tree, ("lifecycle", hook), _handler)
    return tree


def _projection(tree: Tree) -> Tree:
    tree = edited(
        tree, "serviceAccountToken", lambda token: filled(token, {"expirationSeconds": 3600})
    )
    return edited(tree, "downwardAPI", lambda items: edited_each(items, "items", _source))


def volume_source(tree: Tree) -> Tree:
    """Default the volume sources that pod volumes and PersistentVolumes share."""
    for name, defaults in _VOLUME_FIELDS.items():
        if name in tree and isinstance(tree[name], dict):
            tree = replaced(tree, name, filled(tree[name], defaults))
    if isinstance(tree.get("hostPath"), dict) and "type" not in tree["hostPath"]:
        tree = replaced(tree, "hostPath", {**tree["hostPath"], "type": ""})
    if isinstance(tree.get("azureDisk"), dict) and "readOnly" not in tree["azureDisk"]:
        tree = replaced(tree, "azureDisk", {**tree["azureDisk"], "readOnly": False})
    return tree


def claim_spec(tree: Tree) -> Tree:
    """Default the spec of a PersistentVolumeClaim or of a claim template."""
    return filled(tree, {"volumeMode": "Filesystem"})


def volume(tree: Tree) -> Tree:
    """Default a pod's volume; one without a source is an emptyDir."""
    if len(tree) == 1 and "name" in tree:
        return {**tree, "emptyDir": {}}
    tree = volume_source(tree)
    tree = edited(tree, "downwardAPI", lambda source: edited_each(source, "items", _source))
    tree = edited(tree, "projected", lambda source: edited_each(source, "sources", _projection))
    tree = edited_at(tree, ("ephemeral", "volumeClaimTemplate", "spec"), claim_spec)
    image = tree.get("image")
    if isinstance(image, dict) and not image.get("pullPolicy"):
        policy = pull_policy(image.get("reference", ""))
        tree = replaced(tree, "image", {**image, "pullPolicy": policy})
    return tree


def _same_service_account(tree: Tree) -> Tree:
    # Two spellings of one field: the old one is always written beside the new one.
    name = tree.get("serviceAccountName") or tree.get("serviceAccount")
    if not name:
        return dropped(tree, "serviceAccountName", "serviceAccount")
    if tree.get("serviceAccountName") == name and tree.get("serviceAccount") == name:
        return tree
    return {**tree, "serviceAccountName": name, "serviceAccount": name}


def pod_spec(tree: Tree) -> Tree:
    """Default the spec of a pod or pod template."""
    tree = _same_service_account(filled(tree, _POD_SPEC))
    for name in CONTAINER_LISTS:
        if name in tree:
            tree = edited_each(tree, name, container)
    return edited_each(tree, "volumes", volume)


def template(tree: Tree) -> Tree:
    """Apply the defaults of a PodTemplateSpec."""
    return edited(tree, "spec", pod_spec)


def _requests_from_limits(tree: Tree) -> Tree:
    resources = tree.get("resources") or {}
    limits = resources.get("limits")
    if not limits:
        return tree
    requests = resources.get("requests") or {}
    missing = {name: amount for name, amount in limits.items() if name not in requests}
    if not missing:
        return tree
    return {**tree, "resources": {**resources, "requests": {**requests, **missing}}}


def _host_port(tree: Tree) -> Tree:
    if tree.get("hostPort") or not tree.get("containerPort"):
        return tree
    return {**tree, "hostPort": tree["containerPort"]}


def _host_ports(tree: Tree) -> Tree:
    return edited_each(tree, "ports", _host_port)


def _addresses(status: Tree) -> Tree:
    """Sync ``podIP`` and ``podIPs``; the former wins, because old kubelets set only that."""
    first, every = status.get("podIP"), status.get("podIPs") or []
    if first and every[:1] != [{"ip": first}]:
        return {**status, "podIPs": [{"ip": first}]}
    return filled(status, {"podIP": every[0]["ip"]}) if every else status


def pod(tree: Tree) -> Tree:
    """Apply a Pod's defaults, including the few that a pod template does not get."""
    spec = tree.get("spec")
    if isinstance(spec, dict):
        new = pod_spec(spec)
        for name in ("containers", "initContainers"):
            new = edited_each(new, name, _requests_from_limits)
        if new["terminationGracePeriodSeconds"] < 0:
            new = {**new, "terminationGracePeriodSeconds": 1}
        if "enableServiceLinks" not in new:
            new = {**new, "enableServiceLinks": True}
        if new.get("hostNetwork"):
            for name in ("containers", "initContainers"):
                new = edited_each(new, name, _host_ports)
        tree = replaced(tree, "spec", new)
    return edited(tree, "status", _addresses)
