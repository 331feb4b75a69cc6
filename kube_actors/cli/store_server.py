"""``kube-actors store serve``: the store as an etcd cluster, without Kubernetes."""

from pathlib import Path
from typing import Any

import anyio

from kube_actors.cli.default_directory import DEFAULT_DIRECTORY
from kube_actors.cli.errors import as_failure
from kube_actors.cli.etcd.listener import usage_lines
from kube_actors.cli.foreground import run_until_signal
from kube_actors.cli.log_lines import begin_log
from kube_actors.cli.options import quota_of
from kube_actors.cli.output import echo
from kube_actors.cluster import NotReady, sweep_scratch
from kube_actors.cluster.etcd import CannotListen, EtcdListen, StoreServer
from kube_actors.serialization import make_private_directory


def run_store_server(*, backend: str, **options: Any) -> None:
    """Serve the store until SIGINT or SIGTERM. A failure becomes a one-line command error."""
    begin_log(options)
    quota_bytes = quota_of(options["store_quota"])
    data_dir: Path | None = options["data_dir"]
    directory = data_dir or DEFAULT_DIRECTORY

    async def run() -> None:
        listen = EtcdListen.parse(
            options["listen"] or f"unix:{directory / 'etcd.sock'}",
            (),
            insecure=options["insecure"],
            option="--listen",
        )
        server = StoreServer(
            options["members"],
            listen=listen,
            data_dir=data_dir,
            advertise_host=options["advertise_host"],
            certificates=directory / "etcd",
            quota_bytes=quota_bytes,
        )
        sweep_scratch()
        if not options["listen"] and data_dir is None:
            make_private_directory(directory)
        with as_failure(CannotListen, NotReady):
            async with server:
                _greet(server, data_dir, secure=listen.secure)
                await anyio.sleep_forever()

    run_until_signal(run, backend=backend, hint="choose another --listen or --data-dir")


def _greet(server: StoreServer, data_dir: Path | None, *, secure: bool) -> None:
    count = len(server.endpoints)
    members = "1 member is" if count == 1 else f"{count} members are"
    where = f"kept in {data_dir}" if data_dir else "in memory, and is lost when this command exits"
    usage = usage_lines(server.endpoints, server.certificates if secure else None)
    for line in (
        f"{members} ready at {','.join(server.endpoints)}",
        f"the store is {where}",
        *(f"DEGRADED: {problem}" for problem in server.problems),
        "",
        *(f"  {line}" for line in usage),
    ):
        echo(line)
