"""Validation of containers: names, images, ports, environment, probes, restarts."""

from typing import Any

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import (
    at_most,
    each_at,
    named,
    none_negative,
    one_of,
    port,
    port_or_name,
    unique_name,
)
from kube_actors.api.validation.pods.mounts import Volumes, block_devices, mounts
from kube_actors.api.validation.pods.references import environment_source, environment_sources
from kube_actors.api.validation.pods.resources import resize_policies, resources
from kube_actors.api.validation.pods.security import container_security

PROTOCOLS = ("SCTP", "TCP", "UDP")
PULL_POLICIES = ("Always", "IfNotPresent", "Never")
_MESSAGE_POLICIES = ("File", "FallbackToLogsOnError")
_RULES_MAX, _EXIT_CODES_MAX = 20, 255
_HANDLERS = ("exec", "httpGet", "tcpSocket", "grpc", "sleep")
_PROBE_NUMBERS = (
    "initialDelaySeconds",
    "timeoutSeconds",
    "periodSeconds",
    "successThreshold",
    "failureThreshold",
)


def container(tree: Tree, path: str, spec: Tree, volumes: Volumes) -> Causes:
    """Validate one regular, init or ephemeral container of the pod with this ``spec``."""
    name = tree.get("name")
    yield from named(name, f"{path}.name", names.dns1123_label, required=True)
    yield from _image(tree.get("image"), f"{path}.image")
    yield from one_of(tree, "imagePullPolicy", path, PULL_POLICIES, required=True)
    yield from one_of(tree, "terminationMessagePolicy", path, _MESSAGE_POLICIES, required=True)
    if "ports" in tree:
        yield from _ports(tree["ports"], f"{path}.ports")
    if "env" in tree:
        yield from _environment(tree["env"], f"{path}.env", volumes)
    if "envFrom" in tree:
        yield from environment_sources(tree["envFrom"], f"{path}.envFrom")
    if "volumeMounts" in tree:
        yield from mounts(tree, f"{path}.volumeMounts", volumes)
    if tree.get("resources"):
        yield from resources(tree["resources"], f"{path}.resources")
    if "volumeDevices" in tree:
        yield from block_devices(tree, path, volumes)
    if "resizePolicy" in tree:
        yield from resize_policies(
            tree["resizePolicy"], f"{path}.resizePolicy", spec["restartPolicy"]
        )
    if tree.get("securityContext"):
        yield from container_security(tree["securityContext"], f"{path}.securityContext", spec)
    if "restartPolicy" in tree or "restartPolicyRules" in tree:
        yield from _restarts(tree, path)


def _restarts(tree: Tree, path: str) -> Causes:
    if "restartPolicy" not in tree:
        yield Cause.required(
            f"{path}.restartPolicy", "must specify restartPolicy when restart rules are used"
        )
    yield from one_of(tree, "restartPolicy", path, ("Always", "Never", "OnFailure"))
    yield from at_most(tree, "restartPolicyRules", path, _RULES_MAX)
    for rule, here in each_at(tree, "restartPolicyRules", path):
        yield from one_of(
            {"action": "", **rule}, "action", here, ("Restart", "RestartAllContainers")
        )
        if "exitCodes" not in rule:
            yield Cause.required(f"{here}.exitCodes", "must be specified")
            continue
        codes = {"operator": "", **rule["exitCodes"]}
        yield from one_of(codes, "operator", f"{here}.exitCodes", ("In", "NotIn"))
        yield from at_most(codes, "values", f"{here}.exitCodes", _EXIT_CODES_MAX)


def _image(image: Any, path: str) -> Causes:
    if not image:
        yield Cause.required(path)
    elif image != image.strip():
        yield Cause.invalid(path, image, "must not have leading or trailing whitespace")


def probes_and_hooks(tree: Tree, path: str, grace_s: int | None) -> Causes:
    """Check probes and lifecycle hooks, which only long-running containers may have.

    ``grace_s`` is the pod's termination grace period, None if unset.
    """
    for key in ("livenessProbe", "readinessProbe", "startupProbe"):
        if key in tree:
            yield from _probe(tree[key], f"{path}.{key}", key)
    lifecycle = tree.get("lifecycle") or {}
    for hook in ("postStart", "preStop"):
        if hook in lifecycle:
            here = f"{path}.lifecycle.{hook}"
            yield from _handler(lifecycle[hook], here)
            pause_s = (lifecycle[hook].get("sleep") or {}).get("seconds", 0)
            if "sleep" in lifecycle[hook] and grace_s is not None and not 0 <= pause_s <= grace_s:
                detail = (
                    f"must be non-negative and less than terminationGracePeriodSeconds ({grace_s})"
                )
                yield Cause.invalid(f"{here}.sleep", pause_s, detail)


def _ports(ports: list[Tree], path: str) -> Causes:
    seen: set[str] = set()
    for index, each in enumerate(ports):
        here = f"{path}[{index}]"
        name = each.get("name")
        if name:
            yield from unique_name(name, f"{here}.name", names.port_name, seen)
        if not each.get("containerPort"):
            yield Cause.required(f"{here}.containerPort")
        else:
            yield from port(each["containerPort"], f"{here}.containerPort")
        if each.get("hostPort"):
            yield from port(each["hostPort"], f"{here}.hostPort")
        yield from one_of(each, "protocol", here, PROTOCOLS, required=True)


def _environment(variables: list[Tree], path: str, volumes: Volumes) -> Causes:
    for index, each in enumerate(variables):
        here = f"{path}[{index}]"
        name = each.get("name")
        yield from named(name, f"{here}.name", names.environment_name, required=True)
        if "valueFrom" in each:
            has_value = bool(each.get("value"))
            source = each["valueFrom"]
            yield from environment_source(source, f"{here}.valueFrom", volumes, has_value=has_value)


def _probe(probe: Tree, path: str, kind: str) -> Causes:
    yield from _handler(probe, path)
    yield from none_negative(probe, _PROBE_NUMBERS, path)
    grace = probe.get("terminationGracePeriodSeconds")
    if grace is not None and grace <= 0:
        yield Cause.invalid(f"{path}.terminationGracePeriodSeconds", grace, _MORE_THAN_ZERO)
    if kind == "readinessProbe":
        if grace is not None:
            detail = "must not be set for readinessProbes"
            yield Cause.invalid(f"{path}.terminationGracePeriodSeconds", grace, detail)
        return
    if probe.get("successThreshold", 1) not in {0, 1}:
        yield Cause.invalid(f"{path}.successThreshold", probe["successThreshold"], "must be 1")


_MORE_THAN_ZERO = "must be greater than 0"


def _handler(tree: Tree, path: str) -> Causes:
    found = [name for name in _HANDLERS if name in tree]
    if not found:
        yield Cause.required(path, "must specify a handler type")
    for name in found[1:]:
        yield Cause.forbidden(f"{path}.{name}", "may not specify more than 1 handler type")
    for name in found[:1]:
        action = tree[name]
        here = f"{path}.{name}"
        if name == "exec" and not action.get("command"):
            yield Cause.required(f"{here}.command")
        elif name == "httpGet":
            yield from _http_get(action, here)
        elif name == "tcpSocket":
            yield from port_or_name(action.get("port", 0), f"{here}.port")
        elif name == "grpc":
            yield from port(action.get("port", 0), f"{here}.port")


def _http_get(action: Tree, path: str) -> Causes:
    if not action.get("path"):
        yield Cause.required(f"{path}.path")
    yield from port_or_name(action.get("port", 0), f"{path}.port")
    yield from one_of(action, "scheme", path, ("HTTP", "HTTPS"))
    for header in action.get("httpHeaders") or ():
        name = header.get("name", "")
        yield from named(name, f"{path}.httpHeaders", names.http_header)
