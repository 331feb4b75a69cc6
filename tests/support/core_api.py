"""Every call of the core API, as docs/reference.md lists it, with valid arguments."""

import inspect

import attrs

import kube_actors
from kube_actors.client import ApiRequest
from kube_actors.faults import Kill
from kube_actors.lab import load_protocol
from kube_actors.operators import OperatorTest, Program
from kube_actors.plugins import custom_resource
from tests.docs.api_reference import CORE_API, resolve

CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}

MADE_BY_THE_LIBRARY = {
    *("Summary", "ControllerHealth"),
    *("Client", "PodHandle", "JobResult", "Faults", "FaultHandle", "Context", "Container"),
}
CALLED_BY_THE_LIBRARY = {
    *("cluster_options", "drive", "life", "matches", "Container.run", "Container.signal"),
    *("Container.pause", "CustomController.serve", "Faults.connect", "Faults.connect_programs"),
    *("Faults.pod_started", "Faults.crash_loops", "Faults.disk_replaced", "FaultHandle.warn"),
}
IN_EVERY_STEP_OF_A_SEARCH = {"Node", "Effects", "Request", "Status"}
"""A check would slow the lab. Its drivers report what a protocol does wrong with these."""
TAKE_ANY_DATA = {"Container.log", "Schedule.from_data", "Replicated.read", "Replicated.write"}


@custom_resource("example.com/v1")
@attrs.frozen
class Widget:
    spec: dict[str, int] = attrs.Factory(dict)


async def idle(*_):
    pass


def valid_values(directory):
    """Return a value for each required parameter, by its name alone or with its function's."""
    return {
        **dict.fromkeys(("name", "pod", "node", "reason", "message", "user", "host"), "a"),
        **dict.fromkeys(("path", "directory", "data_dir"), directory),
        **dict.fromkeys(("one", "other", "machine", "target"), "node/node-1"),
        **dict.fromkeys(("replicas", "port", "master", "attempt_s", "seconds", "end_s"), 1),
        **dict.fromkeys(("function", "app", "handler", "main"), idle),
        **dict.fromkeys(("obj", "manifest", "patch"), CONFIG_MAP),
        **dict.fromkeys(("kind", "resources"), "configmaps"),
        "namespace": "default",
        "address": "a:1",
        "image": "busybox",
        "command": ["true"],
        "groups": ["a"],
        "condition": "Ready",
        "probability": 0.5,
        "request": ApiRequest("GET", "/version"),
        "fault": Kill("node/node-1"),
        "content": "{format: 1, faults: []}",
        "source": "a",
        "api_version": "example.com/v1",
        "cls": Widget,
        "reconcile": lambda obj, context: None,
        "operator": Program(idle),
        "test": OperatorTest(Program(idle)),
        "protocol": load_protocol("raft"),
        "seeds": [1],
        "factory": dict,
        "peers": ["127.0.0.1:1"],
        "client": object.__new__(kube_actors.Client),
        "attributes": ["size=1"],
        "Faults.http_patch.body": "{}",
        "Faults.http_replace.body": "{}",
        "copy_to.source": __file__,
        "copy_from.target": directory,
        "wait_for.condition": "Ready",
        "Replicated.node": 1,
        "Replicated.plain": True,
        "Replicated.add_node.node": 1,
        "Replicated.remove_node.node": 1,
        "FaultRule.fault": "delay",
        "Program.source": idle,
        "SchedulerPlugin.filter": lambda pod, node: None,
        "load_protocol.source": "raft",
        "read_deployment.source": CONFIG_MAP,
        "Cluster.runtime": "simulated",
    }


def documented():
    """Yield the name and the object of each class and function, errors excepted."""
    for path in (path for paths in CORE_API.values() for path in paths):
        name, found = path.rpartition(".")[2], resolve(path)
        is_error = isinstance(found, type) and issubclass(found, BaseException)
        if not is_error and name not in IN_EVERY_STEP_OF_A_SEARCH:
            yield name, found


def calls(instances):
    """Yield the name and the callable of every constructor, function and bound method."""
    for name, found in documented():
        if name not in MADE_BY_THE_LIBRARY:
            yield name, found
        if not isinstance(found, type) or name == "BlockingCluster":  # It forwards its calls.
            continue
        # The others reject their arguments before they use their instance.
        instance = instances.get(name) or object.__new__(found)
        for method in (each for each in dir(found) if each[0] != "_"):
            label, member = f"{name}.{method}", inspect.getattr_static(found, method)
            is_method = isinstance(member, classmethod) or type(member).__name__ in (
                "function",
                "_Method",
            )
            if is_method and {label, method}.isdisjoint(CALLED_BY_THE_LIBRARY | TAKE_ANY_DATA):
                yield label, getattr(instance, method)


def parameters(function):
    """Return a callable's named parameters."""
    found = inspect.signature(function).parameters.values()
    return [each for each in found if each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)]


def valid_arguments(label, function, values):
    """Return the keywords of a valid call."""
    own = {
        key.removeprefix(prefix): value
        for prefix in (f"{label.rpartition('.')[2]}.", f"{label}.")
        for key, value in values.items()
        if key.startswith(prefix)
    }
    return {
        each.name: own.get(each.name, values.get(each.name, 1))
        for each in parameters(function)
        if each.default is each.empty or each.name in own
    } | ({"runtime": "simulated"} if label == "BlockingCluster" else {})
