"""The cluster file: YAML or JSON for ``Cluster.from_file`` and ``up --config``, and its schema."""

import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final, Literal, get_args, get_origin

import attrs
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.cluster.config.cluster import (
    MASTER_COUNTS,
    IpFamily,
    PodNetworkName,
    master_count_error,
)
from kube_actors.cluster.config.nodes import NODES_MAX, Isolation, NodeSpec, RuntimeName
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.simulated import default_runtime
from kube_actors.controllers import enabled_controllers
from kube_actors.node import ExtraMount
from kube_actors.node.images import parse_images
from kube_actors.serialization import Malformed, StrictConverter, camel_case, read_document

_FILE: Final = StrictConverter(camel=True)
_NODES_MAX: Final = 10_000
_COUNT: Final = {"minimum": 0, "maximum": _NODES_MAX}
_JSON_TYPES: Final[Mapping[object, str]] = {
    str: "string",
    int: "integer",
    float: "number",
    bool: "boolean",
}


def _about(meaning: str, **keywords: Any) -> dict[str, Any]:
    """Return a field's metadata, which is its JSON Schema apart from the type."""
    return {"description": meaning, **keywords}


@frozen
class NodeGroup:
    """A group of identical nodes in a cluster file. Omitted fields default as in ``NodeSpec``."""

    count: int | None = field(
        default=None, metadata=_about("The number of such nodes; 1 by default.", **_COUNT)
    )
    name: str | None = field(
        default=None, metadata=_about("The name of a single node; node-N by default.")
    )
    runtime: RuntimeName | None = field(
        default=None, metadata=_about("The container runtime; the cluster's by default.")
    )
    labels: Mapping[str, str] | None = field(default=None, metadata=_about("The nodes' labels."))
    cpu: str | int | float | None = field(
        default=None, metadata=_about("CPU capacity, as a Kubernetes quantity.")
    )
    memory: str | None = field(
        default=None, metadata=_about("Memory capacity, as a Kubernetes quantity.")
    )
    pods: int | None = field(
        default=None, metadata=_about("The maximum number of pods.", minimum=0)
    )


@frozen
class ClusterFile:
    """The fields of a cluster's YAML or JSON configuration file.

    An omitted field has the default of ``Cluster``, or of the ``kube-actors up`` command.
    """

    masters: int | None = field(
        default=None, metadata=_about("The number of control-plane nodes.", enum=[*MASTER_COUNTS])
    )
    nodes: int | None = field(
        default=None, metadata=_about("The number of nodes, if they are all alike.", minimum=0)
    )
    node_groups: tuple[NodeGroup, ...] | None = field(
        default=None, metadata=_about("The nodes, in place of `nodes`.")
    )
    runtime: RuntimeName | None = field(
        default=None, metadata=_about("The nodes' container runtime.")
    )
    isolation: Isolation | None = field(
        default=None, metadata=_about("Whether real pods need their own namespaces.")
    )
    pod_network: PodNetworkName | None = field(
        default=None, metadata=_about("How pods get their addresses.")
    )
    ip_family: IpFamily | None = field(
        default=None, metadata=_about("The IP versions of pods and Services.")
    )
    dns: bool | None = field(default=None, metadata=_about("Whether to serve cluster DNS."))
    listen: str | None = field(default=None, metadata=_about("The API's address, as HOST:PORT."))
    data_dir: str | None = field(
        default=None, metadata=_about("The store's directory, relative to this file.")
    )
    quick: bool | None = field(
        default=None, metadata=_about("Detect failures in seconds instead of minutes.")
    )
    seed: int | None = field(default=None, metadata=_about("The seed of all randomness."))
    kubernetes_version: str | None = field(
        default=None, metadata=_about('The version of Kubernetes, as a string such as "1.36".')
    )
    admission_plugins: tuple[str, ...] | None = field(
        default=None, metadata=_about("Plugins that are off by default.")
    )
    controllers: tuple[str, ...] | None = field(
        default=None, metadata=_about("The controllers to run: '*', '-*', NAME or -NAME.")
    )
    scheduler: bool | None = field(default=None, metadata=_about("Whether to run the scheduler."))
    allow_host_ports: tuple[int, ...] | None = field(
        default=None, metadata=_about("Ports that pods reach at host.kube-actors.internal.")
    )
    extra_mounts: tuple[str, ...] | None = field(
        default=None,
        metadata=_about("The machine's paths for hostPath volumes, as PATH[:NODE_PATH][:ro]."),
    )
    images: Mapping[str, Any] | None = field(
        default=None, metadata=_about("An image catalogue: the programs that stand in for images.")
    )


def _given(value: Any) -> dict[str, Any]:
    return attrs.asdict(value, recurse=False, filter=lambda _, each: each is not None)


def read_cluster_file(path: Path) -> dict[str, Any]:
    """Return the fields that a cluster file sets, by their names in ``ClusterFile``.

    Raises InputError, which names the file and the line.
    """

    def convert(data: object) -> dict[str, Any]:
        if isinstance(data, dict):
            data = {name: value for name, value in data.items() if name != "$schema"}
        options = _given(_FILE.read(ClusterFile, data))
        assert isinstance(data, dict)
        for name in (name for name, value in data.items() if value is None):
            raise Malformed(name, "it is empty: give a value, or remove the field")
        if options.get("masters", 1) not in MASTER_COUNTS:
            raise Malformed("masters", master_count_error(options["masters"]))
        if options.get("nodes", 0) < 0:
            raise Malformed("nodes", "expected 0 or more")
        if options.get("nodes", 0) > NODES_MAX:
            raise Malformed("nodes", f"expected at most {NODES_MAX:,}")
        if "node_groups" in options and "nodes" in options:
            raise Malformed("nodeGroups", "give either nodes or nodeGroups")
        for index, group in enumerate(options.get("node_groups", ())):
            where = f"nodeGroups[{index}]"
            if not 0 <= (group.count or 0) <= _NODES_MAX:
                raise Malformed(f"{where}.count", f"expected 0 to {_NODES_MAX:,}")
            if group.name and group.count not in (None, 1):
                raise Malformed(f"{where}.name", "only a single node has a name: omit it or count")
            try:
                expand_groups([group])
            except ValueError as error:
                raise Malformed(where, str(error)) from None
        if options.get("controllers") == ():
            raise Malformed(
                "controllers", "it is empty: write ['-*'] for none, or remove the field"
            )
        try:
            enabled_controllers(options.get("controllers", ()))
        except ValueError as error:
            raise Malformed("controllers", str(error)) from None
        if "images" in options:
            try:
                options["images"] = parse_images(data["images"], path.parent)
            except Malformed as error:
                raise Malformed(f"images.{error.path}".rstrip("."), error.text) from None
        if mounts := options.get("extra_mounts"):
            try:
                options["extra_mounts"] = [str(ExtraMount.parse(m, path.parent)) for m in mounts]
            except ValueError as error:
                raise Malformed("extraMounts", str(error)) from None
        if "data_dir" in options:
            options["data_dir"] = path.parent / os.path.expanduser(options["data_dir"])
        return options

    return read_document(path).convert(convert)


def expand_groups(groups: Iterable[NodeGroup], **defaults: Any) -> list[NodeSpec]:
    """Expand node groups into one ``NodeSpec`` per node; ``defaults`` fill in omitted fields."""
    specs = []
    for group in groups:
        own = _given(group)
        count = own.pop("count", 1)
        own |= {"cpu": str(own["cpu"])} if "cpu" in own else {}
        specs += [NodeSpec(**defaults | own)] * count
    return specs


def cluster_arguments(path: Path, overrides: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments of ``Cluster`` for a cluster file. Raises InputError."""
    options = read_cluster_file(path)
    if options.pop("quick", False):
        options["timings"] = Timings.quick()
    groups = options.pop("node_groups", None)
    options |= overrides
    if groups is not None and "nodes" not in overrides:
        shared = {name: options.pop(name) for name in ("runtime", "isolation") if name in options}
        options["nodes"] = expand_groups(groups, **{"runtime": default_runtime()} | shared)
    return options


def cluster_schema() -> dict[str, Any]:
    """Return the JSON Schema of a cluster file."""
    draft = "https://json-schema.org/draft/2020-12/schema"
    schema = _schema(ClusterFile)
    schema["properties"]["$schema"] = _about("Where an editor finds this schema.", type="string")
    return {"$schema": draft, "title": "kube_actors cluster", **schema}


def _schema(hint: Any) -> dict[str, Any]:
    origin, arguments = get_origin(hint), get_args(hint)
    if attrs.has(hint):
        properties = {
            camel_case(each.name): {**each.metadata, **_schema(each.type)}
            for each in attrs.fields(hint)
        }
        return {"type": "object", "properties": properties, "additionalProperties": False}
    if hint is Any:
        return {"type": ["array", "object"]}
    if origin is Literal:
        return {"enum": list(arguments)}
    if origin is tuple:
        return {"type": "array", "items": _schema(arguments[0])}
    if origin is Mapping:
        return {"type": "object", "additionalProperties": _schema(arguments[1])}
    if origin is None:
        return {"type": _JSON_TYPES[hint]}
    choices = [_schema(each) for each in arguments if each is not type(None)]
    return choices[0] if len(choices) == 1 else {"anyOf": choices}
