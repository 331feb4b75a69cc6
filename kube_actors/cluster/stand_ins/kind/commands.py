"""The commands of the stand-in for kind, and the clusters that they create."""

import os
import re
import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, ExitStack
from pathlib import Path
from typing import Any, Final

import anyio

from kube_actors.api import SUPPORTED_VERSIONS, Release, StatusError, release_of
from kube_actors.api.manifest import dump_yaml
from kube_actors.cluster.addresses import NoFreeBlock
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.directory import cluster_directory
from kube_actors.cluster.readiness import NotReady
from kube_actors.cluster.stand_ins.kind.command_line import (
    COMMANDS,
    CommandLine,
    Failed,
    read_command_line,
)
from kube_actors.cluster.stand_ins.kind.config import DEFAULT_CONFIG, KindConfig, read_config
from kube_actors.cluster.stand_ins.kind.contents import (
    add_component_pods,
    export_logs,
    mark_nodes,
)
from kube_actors.cluster.stand_ins.kind.engines import ENGINE_PROGRAMS, guard_engines
from kube_actors.cluster.stand_ins.kind.images import load_archive, load_from_engine
from kube_actors.cluster.stand_ins.kind.kubeconfigs import kubeconfig_of, kubeconfig_path, listed_in
from kube_actors.cluster.stand_ins.kind.plan import KindPlan
from kube_actors.cluster.stand_ins.kind.ports import bound_ports, start_relays
from kube_actors.cluster.stand_ins.server import Invocation, Program, Refused
from kube_actors.node.images import ARCHITECTURE, IMAGE_RUNTIMES, ImagePolicy
from kube_actors.serialization import InputError, Malformed, parse_document, parse_duration

_VERSION: Final = "0.33.0"
"""The release of kind whose command line is imitated."""
_START_ERRORS: Final = (
    Failed,
    InvalidConfig,
    Malformed,
    NoFreeBlock,
    NotReady,
    OSError,
    StatusError,
)

StartCluster = Callable[
    [dict[str, Any], Callable[[Cluster], None]], AbstractAsyncContextManager[Cluster]
]
"""Runs a cluster with these arguments of ``Cluster``, and with its own for the others.

It passes the cluster to the given function before it starts it.
"""


class _Entry:
    """A cluster from the beginning of its creation until it has stopped."""

    def __init__(self, version: dict[str, str]) -> None:
        self.version = version
        self.cluster: Cluster | None = None
        self.problem = "it was interrupted or deleted"
        self.scope, self.kubeconfigs = anyio.CancelScope(), ExitStack()
        self.settled, self.stopped = anyio.Event(), anyio.Event()


class _Call:
    """One start of ``kind``, with its parsed command line."""

    def __init__(self, invocation: Invocation, line: CommandLine) -> None:
        self.invocation, self.operands, self.flags = invocation, line.operands, line.flags
        self.given_name = line.flags.get("name", invocation.environment.get("KIND_CLUSTER_NAME"))
        self.name = self.given_name or "kind"

    async def log(self, text: str) -> None:
        if "quiet" not in self.flags:
            await self.invocation.print(text, err=True)

    def kubeconfig(self) -> Path:
        return kubeconfig_path(self.flags.get("kubeconfig", ""), self.invocation)

    async def config(self) -> KindConfig:
        if not (file := self.flags.get("config")):
            return DEFAULT_CONFIG
        try:
            async with self.invocation.reading(file) as path:
                text = path.read_bytes()
            return read_config(parse_document(text, "<stdin>" if file == "-" else file))
        except InputError as error:
            raise Refused(f"--config: {error}") from None


def _version_of_images(images: Iterable[str | None], chosen: Release | None) -> dict[str, str]:
    """Return the argument of ``Cluster`` for the version in the node images' tags, if any.

    Raises Refused for a tag that names no supported version, or another than the ``chosen``
    one or another image.
    """
    versions = set()
    for image in filter(None, images):
        tag = re.search(r":(v?[0-9]+\.[0-9]+(\.[0-9]+)?)([-_][^/]*)?$", image.partition("@")[0])
        try:
            if not tag:
                raise ValueError(f"its tag must name a Kubernetes version, {SUPPORTED_VERSIONS}")
            release = release_of(tag[1])
            if chosen and chosen.minor != release.minor:
                raise ValueError(f"--kubernetes-version is {chosen.minor}: omit one of them")
            versions.add(str(release))
        except ValueError as error:
            raise Refused(f"the node image {image} cannot be used: {error}") from None
    if len(versions) > 1:
        listed = " and ".join(sorted(versions))
        raise Refused(f"the node images are of Kubernetes {listed}: give all nodes one version")
    return {"kubernetes_version": versions.pop()} if versions else {}


class Kind:
    """The ``kind`` command. A cluster has ``nodes``, unless its configuration lists others.

    ``release`` is the version that the user has chosen, which a node image may not contradict.
    """

    def __init__(
        self, start: StartCluster, nodes: Sequence[NodeSpec], release: Release | None = None
    ) -> None:
        self._start, self._nodes, self._release = start, nodes, release
        self._entries: dict[str, _Entry] = {}
        self.unused = (
            "the command created no cluster of kube_actors. It must run `kind create cluster` with "
            "the kind in its $PATH, and not a copy of its own, such as bin/kind"
        )
        """Why nothing has been tested on a stand-in; empty once a cluster has been created."""

    @property
    def programs(self) -> Mapping[str, Program]:
        """The stand-ins, by the name of the program that each replaces."""
        return {"kind": self._run, **ENGINE_PROGRAMS}

    def environment(self, scripts: Path) -> dict[str, str | None]:
        """Return the variables that lead a command to the ``kind`` in ``scripts``."""
        guard_engines(scripts)
        search_path = f"{scripts}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
        # Makefiles use the name KIND for switches and targets too, so only a path is replaced.
        names_real_kind = os.path.basename(os.environ.get("KIND", "")) == "kind"
        return {"PATH": search_path, **({"KIND": "kind"} if names_real_kind else {})}

    async def _run(self, invocation: Invocation) -> int:
        line = read_command_line(invocation.arguments)
        try:
            if output := await self._execute(line.command, _Call(invocation, line)):
                await invocation.print(output)
        except (Failed, OSError) as error:
            await invocation.print(f"ERROR: {error}", err=True)
            return 1
        return 0

    async def _execute(self, command: str, call: _Call) -> str | None:
        """Run a command, and return its standard output."""
        match command:
            case "create cluster":
                await self._create(call)
            case "delete cluster":
                await self._delete([call.name], call)
            case "delete clusters":
                if not (call.operands or "all" in call.flags):
                    raise Failed("name the clusters to delete, or pass --all")
                await self._delete([*self._entries] if "all" in call.flags else call.operands, call)
            case "get clusters":
                if not self._entries:
                    await call.log("No kind clusters found.")
                return "\n".join(sorted(self._entries))
            case "get nodes":
                if call.name in self._entries:
                    return "\n".join(node.name for node in self._cluster(call.name).config.nodes)
                await call.log(f'No kind nodes found for cluster "{call.name}".')
            case "get kubeconfig":
                return dump_yaml(kubeconfig_of(self._cluster(call.name), call.name)).rstrip()
            case "export kubeconfig":
                self._export_kubeconfig(call.name, call.kubeconfig())
                await call.log(f'Set kubectl context to "kind-{call.name}"')
            case "export logs":
                cluster = self._cluster(call.name)
                (name,) = call.operands or [tempfile.mkdtemp(prefix="kind-logs-")]
                await export_logs(cluster, call.invocation.directory / name)
                return name
            case "load docker-image" | "load image-archive":
                await self._load(call, is_archive=command == "load image-archive")
            case "version" if "quiet" in call.flags:
                return _VERSION
            case "version":
                return f"kind v{_VERSION} kube-actors {os.uname().sysname.lower()}/{ARCHITECTURE}"
            case "--version":
                return f"kind version {_VERSION}"
            case _:
                lines = (f"  kind {name} {usage}".rstrip() for name, (usage, _) in COMMANDS.items())
                return "\n".join(("A stand-in of kube_actors, which supports:", *lines))
        return None

    def _cluster(self, name: str) -> Cluster:
        if not (name in self._entries and (cluster := self._entries[name].cluster)):
            raise Failed(f'no cluster named "{name}" is running: see `kind get clusters`')
        return cluster

    def _export_kubeconfig(self, name: str, path: Path) -> None:
        entries = kubeconfig_of(self._cluster(name), name)
        self._entries[name].kubeconfigs.enter_context(listed_in(path, entries))

    async def _create(self, call: _Call) -> None:
        config, path, invocation = await call.config(), call.kubeconfig(), call.invocation
        name = call.given_name or config.name or call.name
        try:
            # The cluster is always ready when the command returns, so the value has no effect.
            if (wait := call.flags.get("wait", "0")) != "0":
                parse_duration(wait)
        except Malformed:
            raise Refused(f"--wait takes a duration such as 30s or 5m, not {wait!r}") from None
        if not re.fullmatch(r"[a-z0-9.-]+", name):
            raise Failed(f"{name!r} is not a valid cluster name: use only a-z, 0-9, '.' and '-'")
        image = call.flags.get("image")  # As in kind, it replaces the nodes' own images.
        images = [image] if image else [node.image for node in config.nodes]
        version = _version_of_images(images, self._release)
        if name in self._entries:
            raise Failed(f'node(s) already exist for a cluster with the name "{name}"')
        entry = self._entries[name] = _Entry(version)
        invocation.background.start_soon(
            self._run_cluster, name, config, invocation.directory, path, entry
        )
        await call.log(f'Creating cluster "{name}" ...')

        async def stop_if_interrupted() -> None:
            await invocation.stop_requested.wait()
            entry.scope.cancel()

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(stop_if_interrupted)
            await entry.settled.wait()
            tasks.cancel_scope.cancel()
        if entry.scope.cancel_called or entry.stopped.is_set():
            await entry.stopped.wait()
            raise Failed(f'failed to create cluster "{name}": {entry.problem}')
        self.unused = ""
        await call.log(f'Set kubectl context to "kind-{name}"')

    async def _run_cluster(
        self, name: str, config: KindConfig, working_dir: Path, path: Path, entry: _Entry
    ) -> None:
        try:
            with entry.scope, entry.kubeconfigs, cluster_directory(None) as directory:
                # Like a node of kind, a node has only the images that were loaded or pulled.
                images = {"local_images": ImagePolicy(store=directory / "images")}
                plan = KindPlan.of(config, name, self._nodes, working_dir)
                arguments = plan.arguments() | images | entry.version
                with bound_ports(plan.port_mappings()) as ports:
                    plan.create_mount_sources()
                    async with (
                        self._start(arguments, plan.configure_api) as cluster,
                        anyio.create_task_group() as relays,
                    ):
                        await mark_nodes(cluster, plan)
                        await add_component_pods(cluster)
                        await start_relays(cluster, ports, relays)
                        entry.cluster = cluster
                        self._export_kubeconfig(name, path)
                        entry.settled.set()
                        await anyio.sleep_forever()
        except Exception as error:
            expected, others = ExceptionGroup("", [error]).split(_START_ERRORS)
            if others or entry.settled.is_set():
                raise
            cause: object = expected
            while isinstance(cause, ExceptionGroup):
                cause = cause.exceptions[0]
            entry.problem = str(cause)
        finally:
            del self._entries[name]
            entry.settled.set()
            entry.stopped.set()

    async def _delete(self, names: Sequence[str], call: _Call) -> None:
        for name in names:
            await call.log(f'Deleting cluster "{name}" ...')
            if entry := self._entries.get(name):
                entry.cluster = None
                entry.scope.cancel()
                await entry.stopped.wait()

    async def _load(self, call: _Call, *, is_archive: bool) -> None:
        config = self._cluster(call.name).config
        nodes, store = {node.name: node.runtime for node in config.nodes}, config.image_policy.store
        assert store, "each cluster has its own image store"
        for name in filter(None, call.flags.get("nodes", "").split(",")):
            if name not in nodes:
                raise Failed(f'unknown node: "{name}"; the nodes are {", ".join(nodes)}')
        if (wanted := call.flags.get("nodes")) and nodes.keys() - wanted.split(","):
            raise Refused("--nodes must name every node, because the nodes share their images")
        if "cri" in nodes.values():
            raise Refused("`kind load` cannot load into a CRI runtime: pass --runtime oci")
        for operand in call.operands:
            if {*nodes.values()}.isdisjoint(IMAGE_RUNTIMES):
                call.invocation.report(f"{operand} is not loaded: only --runtime oci runs images")
            else:
                load = load_archive if is_archive else load_from_engine
                await load(operand, store, call.invocation)
                await call.log(f'Loaded "{operand}" on all nodes.')
