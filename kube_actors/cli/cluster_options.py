"""Builds a cluster from the options that ``up`` and ``run`` share, and from ``--config``."""

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click

from kube_actors.actor.loop import short_collections
from kube_actors.api import StatusError, UnknownKind
from kube_actors.cli.errors import as_failure, as_usage_error, server_errors
from kube_actors.cli.etcd.engine import store_engine
from kube_actors.cli.etcd.listener import listen_of, serve_cluster
from kube_actors.cli.flags import NODE_OPTIONS
from kube_actors.cli.image_catalogue import read_images
from kube_actors.cli.image_notices import reporting_images
from kube_actors.cli.log_lines import begin_log
from kube_actors.cli.options import audit_of, event_ttl_of, issuers_of, quota_of, scheduler_of
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import is_given, parse_assignments, reject_given
from kube_actors.cli.protocol import protocol_of
from kube_actors.cli.user_ids import map_user_ids
from kube_actors.client import read_manifest
from kube_actors.cluster import (
    NODES_MAX,
    Cluster,
    NodeSpec,
    NoFreeBlock,
    NotReady,
    Timings,
    expand_groups,
    read_cluster_file,
    stored_master_count,
    stored_node_count,
    sweep_scratch,
)
from kube_actors.cluster.kind_replacement import Resets, machine_runtime
from kube_actors.cluster.processes import DISK_LOOP_S
from kube_actors.serialization import InputError, expand_home


class ClusterOptions:
    """A command's options by name. A flag overrides the cluster file, and that a default.

    The constructor and the methods raise ClickException or InvalidConfig for bad input.
    """

    def __init__(self, flags: dict[str, Any]) -> None:
        begin_log(flags)
        typed = {name: flags[name] for name in flags if is_given(name)}
        in_file = _read_file(flags["config"]) if flags["config"] else {}
        if "nodes" in typed:
            in_file.pop("node_groups", None)
        self._images = in_file.pop("images", {})
        self._given = in_file | typed
        self._values: dict[str, Any] = flags | {"runtime": machine_runtime()} | self._given
        self._manifests: list[list[Any]] = []
        groups = self._values.get("node_groups") or ()
        runtimes = [self["runtime"], *(group.runtime for group in groups)]
        if "cri" not in runtimes:
            reject_given("--runtime cri", "--cri-socket")
        if not self["store"]:
            reject_given(
                "--store", "--store-c*", "--store-key", "--store-user", "--store-password-*"
            )
        data_dir = self["data_dir"] and expand_home(self["data_dir"]).absolute()
        map_user_ids(runtimes, data_dir)

    def __getitem__(self, name: str) -> Any:
        return self._values[name]

    def is_given(self, name: str) -> bool:
        """Check whether a flag or the cluster file sets this option."""
        return name in self._given

    def cluster(self, **overrides: Any) -> Cluster:
        """Read every file that the options name, and return the cluster, not yet started.

        ``overrides`` are arguments of ``Cluster``, which take precedence over the options.
        """
        options = self._values
        listen, engine = listen_of(options), options["store"] and store_engine(options)
        if listen and engine:
            raise click.UsageError(
                "--etcd-listen serves the embedded store: it cannot be combined with --store"
            )
        if options["scheduler_config"] and not options["scheduler"]:
            raise click.UsageError(
                "--scheduler-config needs the scheduler, which is switched off: add --scheduler"
            )
        # Standard input can be read only once.
        self._manifests = self._manifests or [*map(_read_manifest, options["manifests"])]
        sweep_scratch()
        self._adopt_stored_size()
        with_options = partial(
            Cluster,
            masters=options["masters"],
            nodes=self._nodes(),
            seed=options.get("seed"),
            pod_network=options["pod_network"],
            data_dir=options["data_dir"],
            listen=options["listen"],
            engine=engine or None,
            quota_bytes=quota_of(options["store_quota"]),
            event_ttl_s=event_ttl_of(options["event_ttl"]),
            audit=audit_of(options),
            token_issuers=issuers_of(options),
            images={**self._images, **(read_images(options["images"]) or {})},
            ip_family=options["ip_family"],
            stages=list(options["stages"]),
            admission_plugins=options["enable_admission_plugins"],
            scheduler=options["scheduler"] and scheduler_of(options),
            controllers=self.controllers(),
            allow_host_ports=options["allow_host_ports"],
            dns=options["dns"],
            timings=self.timings(),
            raft=parse_assignments("--raft", options["raft"]) or None,
            protocol=protocol_of(options),
            local_images=options["local_images"],
            extra_mounts=options["extra_mounts"],
            kubernetes_version=options["kubernetes_version"],
        )
        cluster = with_options(**overrides)
        if cluster.config.masters == 1:  # Several members sync at the same time, in threads.
            cluster._plan.disks.loop_s = DISK_LOOP_S
        return cluster

    def timings(self) -> Timings:
        """Return the timings that ``--quick`` chooses."""
        return Timings.quick() if self["quick"] else Timings()

    def controllers(self) -> list[str]:
        """Split the values of ``--controllers``. An empty one runs none, as in Kubernetes."""
        lists = self["controllers"]
        switches = [name for each in lists for name in each.replace(",", " ").split()]
        return ["-*"] if lists and not switches else switches

    def _adopt_stored_size(self) -> None:
        """Start what the data directory holds, where the command would use its own default."""
        options = self._values
        data_dir = options["data_dir"] and expand_home(options["data_dir"])
        if not (self.is_given("masters") or options["store"]):
            options["masters"] = stored_master_count(data_dir) or options["masters"]
        if not self.is_given("nodes"):
            options["nodes"] = max(options["nodes"], stored_node_count(data_dir))

    def _nodes(self) -> int | list[NodeSpec]:
        shared = {name: self[name] for name in NODE_OPTIONS if name != "extra_mounts"}
        if self.is_given("node_groups"):
            return expand_groups(self["node_groups"], **shared)
        count: int = self["nodes"]
        if count > NODES_MAX:
            return count  # The cluster rejects it, before a specification is made for each node.
        node = NodeSpec(**shared)
        return [node] * count if count > 0 else count

    async def serve_extras(
        self, cluster: Cluster, directory: Path, stack: AsyncExitStack
    ) -> list[str]:
        """Serve resets, and the etcd API and the dashboard if asked for; return their addresses.

        From now on, images that cannot start are reported on standard error.
        """
        await stack.enter_async_context(self.reporting_images(cluster))
        cluster._current_run("reset").keep_or_reset = Resets(cluster).answer
        lines: list[str] = []
        if listen := listen_of(self._values):
            serving = serve_cluster(cluster, listen, directory / "etcd")
            lines += await stack.enter_async_context(serving)
        if self["dashboard"]:
            from kube_actors.cli.foreground import serve_dashboard

            lines.append(await stack.enter_async_context(serve_dashboard(cluster.dashboard)))
        return lines

    def reporting_images(self, cluster: Cluster) -> AbstractAsyncContextManager[None]:
        """During the block, report on standard error how images arrive, and which cannot start."""
        return reporting_images(cluster, self["images"], _say)

    async def apply_manifests(self, cluster: Cluster, report: Callable[[str], None]) -> None:
        """Apply the files of ``-f``, and report each object."""
        for manifest in self._manifests:
            with as_failure(StatusError, UnknownKind):
                applied = await cluster.client.apply(manifest)
            for obj in applied:
                report(f"applied {obj['kind'].lower()}/{obj['metadata']['name']}")


def _say(line: str) -> None:
    """Print a notice. An indented line is for pasting, so it gets no prefix."""
    echo(line if line.startswith(" ") else f"kube-actors: {line}", err=True)


def run_reporting_errors(main: Callable[[], Awaitable[None]], backend: str, hint: str = "") -> None:
    """Run ``main`` in a new event loop. A cluster's failure becomes a one-line command error."""
    hint = hint or "choose another --listen or --data-dir"
    with server_errors(NoFreeBlock, NotReady, StatusError, hint=hint), short_collections():
        anyio.run(main, backend=backend)


def _read_file(path: Path) -> dict[str, Any]:
    with as_usage_error(InputError):
        options = read_cluster_file(path)
    if "admission_plugins" in options:
        options["enable_admission_plugins"] = options.pop("admission_plugins")
    return options


def _read_manifest(manifest: Path) -> list[Any]:
    """Read a file or directory before the cluster starts; raises ClickException."""
    try:
        return read_manifest(manifest)
    except StatusError as error:
        raise click.ClickException(str(error)) from None
    except OSError as error:
        raise click.ClickException(f"{error.filename or manifest}: {error.strerror}") from None
