"""``kube-actors up``: run a cluster in the foreground until it is interrupted."""

import os
import shlex
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import anyio
import click
from click.core import ParameterSource

from kube_actors.actor import Escalated
from kube_actors.actor.loop import short_collections
from kube_actors.api import StatusError, UnknownKind
from kube_actors.cli.default_directory import DEFAULT_DIRECTORY
from kube_actors.cli.etcd import listen_of, serve_cluster, store_engine
from kube_actors.cli.foreground import serve_dashboard
from kube_actors.cli.image_catalogue import read_images
from kube_actors.cli.log_lines import begin_log
from kube_actors.cli.memory_guard import exit_when_out_of_memory
from kube_actors.cli.options import audit_of, event_ttl_of, issuers_of, quota_of, scheduler_of
from kube_actors.cli.output import echo, first_error
from kube_actors.cli.parameters import parse_assignments
from kube_actors.cli.signals import until_signal
from kube_actors.client import read_manifest
from kube_actors.cluster import (
    Cluster,
    InvalidConfig,
    NodeSpec,
    NotReady,
    Timings,
    expand_groups,
    read_cluster_file,
    sweep_scratch,
)
from kube_actors.serialization import InputError

_NODE_OPTIONS = (
    *("runtime", "isolation", "cri_socket", "eviction_hard", "eviction_soft"),
    *("eviction_soft_grace_period", "eviction_max_pod_grace_period"),
)


def run_up(*, backend: str, **options: Any) -> None:
    """Run a cluster until SIGINT or SIGTERM. A failure becomes a one-line command error."""
    begin_log(options)
    options |= _from_file(options["config"]) if options["config"] else {}
    try:
        with short_collections():
            anyio.run(_up, options, backend=backend)
    except* InvalidConfig as refused:
        raise click.UsageError(first_error(refused)) from None
    except* click.ClickException as failed:
        raise click.ClickException(first_error(failed)) from None
    except* (NotReady, StatusError, Escalated) as failed:
        raise click.ClickException(first_error(failed)) from None
    except* MemoryError:
        raise click.ClickException("there is no more memory") from None
    except* OSError as failed:
        raise click.ClickException(
            f"{first_error(failed)} (choose another --listen or --data-dir)"
        ) from None


def _from_file(path: Path) -> dict[str, Any]:
    """Return the options that a cluster file sets and the command line does not."""
    try:
        options = read_cluster_file(path)
    except InputError as error:
        raise click.UsageError(str(error)) from None
    source = click.get_current_context().get_parameter_source
    if "admission_plugins" in options:
        options["enable_admission_plugins"] = options.pop("admission_plugins")
    return {
        name: value
        for name, value in options.items()
        if source(name.replace("node_groups", "nodes")) is not ParameterSource.COMMANDLINE
    }


def _nodes(options: dict[str, Any]) -> int | list[NodeSpec]:
    shared = {name: options[name] for name in _NODE_OPTIONS}
    if "node_groups" in options:
        return expand_groups(options["node_groups"], **shared)
    count: int = options["nodes"]
    node = NodeSpec(**shared)
    return [node] * count if count > 0 else count


async def _up(options: dict[str, Any]) -> None:
    data_dir: Path | None = options["data_dir"]
    kubeconfig = options["kubeconfig"] or (data_dir or DEFAULT_DIRECTORY) / "kubeconfig"
    listen = listen_of(options)
    engine = options["store"] and store_engine(options)
    if listen and engine:
        raise click.UsageError(
            "--etcd-listen serves the embedded store: it cannot be combined with --store"
        )
    manifests = [_read(each) for each in options["manifests"]]
    sweep_scratch()
    cluster = Cluster(
        masters=options["masters"],
        nodes=_nodes(options),
        seed=options.get("seed"),
        pod_network=options["pod_network"],
        data_dir=data_dir,
        listen=options["listen"],
        engine=engine or None,
        quota_bytes=quota_of(options["store_quota"]),
        event_ttl_s=event_ttl_of(options["event_ttl"]),
        audit=audit_of(options),
        token_issuers=issuers_of(options),
        images=read_images(options["images"]),
        ip_family=options["ip_family"],
        stages=list(options["stages"]),
        admission_plugins=options["enable_admission_plugins"],
        scheduler=scheduler_of(options),
        dns=options["dns"],
        timings=Timings.quick() if options["quick"] else Timings(),
        raft=parse_assignments("--raft", options["raft"]) or None,
    )
    async with until_signal() as tasks:
        tasks.start_soon(exit_when_out_of_memory)
        async with cluster, AsyncExitStack() as stack:
            path = cluster.write_kubeconfig(kubeconfig)
            lines: list[str] = []
            if listen:
                directory = kubeconfig.parent / "etcd"
                lines = await stack.enter_async_context(serve_cluster(cluster, listen, directory))
            if options["dashboard"]:
                lines.append(await stack.enter_async_context(serve_dashboard(cluster.dashboard)))
            _print_banner(cluster, path, lines, options["store"])
            for manifest in manifests:
                await _apply(cluster, manifest)
            await anyio.sleep_forever()
    echo("stopped")


def _read(manifest: Path) -> list[Any]:
    """Read a file or directory before the cluster starts; raises ClickException."""
    try:
        return read_manifest(manifest)
    except StatusError as error:
        raise click.ClickException(str(error)) from None
    except OSError as error:
        raise click.ClickException(f"{error.filename or manifest}: {error.strerror}") from None


async def _apply(cluster: Cluster, manifest: list[Any]) -> None:
    """Apply the objects and say which; raises ClickException that names the file and the line."""
    try:
        applied = await cluster.client.apply(manifest)
    except (StatusError, UnknownKind) as error:
        raise click.ClickException(str(error)) from None
    for each in applied:
        echo(f"applied {each['kind'].lower()}/{each['metadata']['name']}")


def _print_banner(cluster: Cluster, path: Path, lines: list[str], store: str | None) -> None:
    config = cluster.config
    where = f"kept in {config.data_dir}" if config.data_dir else "in memory, and is lost on exit"
    if store:
        where = store.replace("=", " at ", 1)
    counts = (("master", config.masters), ("node", len(config.nodes)))
    members = " and ".join(f"{count} {noun}{'s' * (count != 1)}" for noun, count in counts)
    echo(f"{members} are ready at {cluster.url}")
    echo(f"the store is {where}")
    if config.masters == 1:
        echo("one master: the cluster cannot survive its failure")
    for error in cluster.disk_errors:
        echo(f"DEGRADED: {error}")
    echo("")
    echo(f"  export KUBECONFIG={shlex.quote(os.path.abspath(path))}")
    for line in lines:
        echo(f"  {line}")
    echo("")
    echo("then: kubectl get nodes · kube-actors status · kube-actors chaos kill leader")
