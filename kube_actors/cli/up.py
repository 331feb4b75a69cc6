"""``kube-actors up``: run a cluster in the foreground until it is interrupted."""

from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Any

from kube_actors.cli.cluster_options import ClusterOptions, run_reporting_errors
from kube_actors.cli.default_directory import DEFAULT_DIRECTORY, kubeconfig_advice
from kube_actors.cli.memory_guard import exit_when_out_of_memory
from kube_actors.cli.output import echo
from kube_actors.cli.signals import until_signal, wait_for_signal
from kube_actors.cli.store_verdict import judging_store
from kube_actors.cluster import Cluster, check_kubeconfig, in_kubeconfig, write_kubeconfig
from kube_actors.cluster.kind_replacement import describe_pods, describe_size, describe_switches
from kube_actors.host import runs_processes
from kube_actors.node.images import IMAGE_RUNTIMES


def run_up(*, backend: str, **options: Any) -> None:
    """Run a cluster until SIGINT or SIGTERM. A failure becomes a one-line command error."""
    run_reporting_errors(partial(_up, ClusterOptions(options)), backend)


async def _up(options: ClusterOptions) -> None:
    kubeconfig = options["kubeconfig"] or (options["data_dir"] or DEFAULT_DIRECTORY) / "kubeconfig"
    cluster = options.cluster()
    if options["kubeconfig"]:
        check_kubeconfig(kubeconfig)
    with judging_store(cluster):
        async with until_signal() as tasks:
            tasks.start_soon(exit_when_out_of_memory)
            async with cluster, AsyncExitStack() as stack:
                is_default = not options["kubeconfig"]
                if cluster.config.data_dir:
                    path = write_kubeconfig(kubeconfig, cluster.kubeconfig, is_default=is_default)
                else:
                    listing = in_kubeconfig(kubeconfig, cluster.kubeconfig, is_default=is_default)
                    path = stack.enter_context(listing)
                lines = await options.serve_extras(cluster, kubeconfig.parent, stack)
                _print_banner(cluster, path, lines, options["store"])
                await options.apply_manifests(cluster, echo)
                await wait_for_signal()
        echo("stopped")


def _print_banner(cluster: Cluster, path: Path, lines: list[str], store: str | None) -> None:
    config = cluster.config
    where = (
        f"kept in {config.data_dir}"
        if config.data_dir
        else "in memory, and is lost when this command exits"
    )
    if store:
        where = store.replace("=", " at ", 1)
    echo(f"{describe_size(config)} are ready at {cluster.url}")
    if config.pod_network == "auto" or not runs_processes():
        echo(describe_pods(cluster))
    has_images = any(node.runtime in IMAGE_RUNTIMES for node in config.nodes)
    if has_images and config.pod_network == "loopback":
        echo("pods share this machine's ports; most images need --pod-network namespaces")
    if switches := describe_switches(config):
        echo(switches)
    echo(f"the store is {where}")
    if config.masters == 1:
        echo("the cluster has only one master, and stops working if that master fails")
    for error in cluster.disk_errors:
        echo(f"DEGRADED: {error}")
    echo("")
    echo(f"  {kubeconfig_advice(path)}")
    for line in lines:
        echo(f"  {line}")
    echo("")
    echo("then: kubectl get nodes · kube-actors status · kube-actors chaos inject kill leader")
