"""``kube-actors master``: one master of a cluster whose processes find each other over TCP."""

from pathlib import Path
from typing import Any

import anyio
import click

from kube_actors.api import release_of
from kube_actors.cli.default_directory import kubeconfig_advice
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.etcd.listener import listen_of, serve_master
from kube_actors.cli.foreground import run_until_signal, serve_dashboard, wait_with_notices
from kube_actors.cli.log_lines import begin_log
from kube_actors.cli.options import audit_of, event_ttl_of, issuers_of, quota_of, scheduler_of
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import parse_assignments
from kube_actors.cluster import (
    InvalidConfig,
    Timings,
    check_kubeconfig,
    write_kubeconfig,
)
from kube_actors.cluster.processes import (
    MasterOptions,
    MasterProcess,
    PkiDirectory,
    parse_endpoint,
    parse_join,
)
from kube_actors.raft import RaftOptions

_LAST_REPLY_S = 1.0
"""How long a removed master stays, because the request for its removal may have come through it."""


def run_master_process(*, backend: str, **given: Any) -> None:
    """Run one master until SIGINT or SIGTERM."""
    begin_log(given)
    data_dir: Path = given["data_dir"]
    listen = listen_of(given)
    if listen is not None and not (listen.port or listen.path):
        raise click.UsageError(
            "--etcd-listen: the port is advertised to clients, so it cannot be 0"
        )
    assigned = parse_assignments("--raft", given["raft"])
    with as_usage_error(ValueError, prefix="raft: "):
        raft = RaftOptions.from_mapping(assigned) if assigned else None
    with as_usage_error(InvalidConfig):
        options = MasterOptions(
            name=given["name"],
            join=parse_join(given["join"]),
            pki=PkiDirectory(given["pki"]),
            data_dir=data_dir,
            listen=parse_endpoint(given["listen"], "--listen"),
            learner=given["learner"],
            client_urls=(listen.url,) if listen is not None else (),
            quota_bytes=quota_of(given["store_quota"]),
            event_ttl_s=event_ttl_of(given["event_ttl"]),
            audit=audit_of(given),
            token_issuers=issuers_of(given),
            admission_plugins=given["enable_admission_plugins"],
            scheduler=scheduler_of(given),
            timings=Timings.quick() if given["quick"] else Timings(),
            raft=raft,
            release=release_of(given["kubernetes_version"]),
        )
        master = MasterProcess(options)
    kubeconfig: Path = given["kubeconfig"] or data_dir / "kubeconfig"

    async def run() -> None:
        if given["kubeconfig"]:
            check_kubeconfig(kubeconfig)
        async with master, anyio.create_task_group() as tasks:
            if listen is not None:
                await serve_master(tasks, master, listen)
            tasks.start_soon(serve, master)
            await master.removed.wait()
            echo(
                f"{options.name} was removed from the cluster and exits; to rejoin, it needs "
                "a new member number (`kube-actors store add`) and an empty --data-dir"
            )
            await anyio.sleep(_LAST_REPLY_S)
            tasks.cancel_scope.cancel()

    async def serve(master: MasterProcess) -> None:
        await wait_with_notices(master.ready, master.missing)
        path = write_kubeconfig(kubeconfig, master.kubeconfig, is_default=not given["kubeconfig"])
        echo(
            f"{options.name} (master/{master.number} of {master.masters}) is ready at {master.url}"
        )
        echo(f"  {kubeconfig_advice(path)}")
        if given["dashboard"]:
            async with serve_dashboard(master.dashboard) as line:
                echo(f"  {line}")
                await anyio.sleep_forever()

    run_until_signal(run, backend=backend, hint="choose another --listen, --join or --data-dir")
