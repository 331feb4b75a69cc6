"""``kube-actors node``: one node, in a process of its own, of a cluster of separate masters."""

from typing import Any

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.flags import NODE_OPTIONS
from kube_actors.cli.foreground import run_until_signal, wait_with_notices
from kube_actors.cli.image_catalogue import read_images
from kube_actors.cli.log_lines import begin_log
from kube_actors.cli.output import echo
from kube_actors.cli.signals import wait_for_signal
from kube_actors.cli.user_ids import map_user_ids
from kube_actors.cluster import InvalidConfig, Timings
from kube_actors.cluster.processes import NodeOptions, NodeProcess, PkiDirectory, parse_join


def run_node_process(*, backend: str, **given: Any) -> None:
    """Run one node until SIGINT or SIGTERM; its pods end with it."""
    begin_log(given)
    map_user_ids([given["runtime"]], given["data_dir"] and given["data_dir"].absolute())
    with as_usage_error(InvalidConfig):
        options = NodeOptions(
            name=given["name"],
            join=parse_join(given["join"]),
            pki=PkiDirectory(given["pki"]),
            data_dir=given["data_dir"],
            **{name: given[name] for name in NODE_OPTIONS},
            images=read_images(given["images"]),
            local_images=bool(given["local_images"]),
            timings=Timings.quick() if given["quick"] else Timings(),
        )
        node = NodeProcess(options)

    async def run() -> None:
        async with node:
            await wait_with_notices(node.ready, node.missing)
            echo(f"node {options.name} is Ready")
            await wait_for_signal()

    run_until_signal(run, backend=backend, hint="choose another --data-dir")
