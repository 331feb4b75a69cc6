"""The ``--etcd-listen`` option, with which a cluster serves its store over the etcd API."""

import os
import shlex
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from anyio.abc import TaskGroup

from kube_actors.cli.errors import as_failure, as_usage_error
from kube_actors.cli.parameters import reject_given
from kube_actors.cluster import Cluster, InvalidConfig, cluster_number
from kube_actors.cluster.etcd import (
    CannotListen,
    EtcdListen,
    client_certificates,
    issue_certificates,
    serve_endpoint,
    serve_members,
)
from kube_actors.cluster.processes import PkiError
from kube_actors.store import member_address
from kube_actors.store.messages import ROOT

if TYPE_CHECKING:
    from kube_actors.cluster.processes import MasterProcess


def listen_of(options: Mapping[str, Any]) -> EtcdListen | None:
    """Parse the ``--etcd-*`` options into the address at which to serve the etcd API.

    Returns None if ``--etcd-listen`` is not given. Raises ClickException.
    """
    if not options["etcd_listen"]:
        reject_given("--etcd-listen", "--etcd-allow-subject", "--etcd-insecure-*")
        return None
    with as_usage_error(InvalidConfig):
        return EtcdListen.parse(
            options["etcd_listen"], options["etcd_subjects"], insecure=options["etcd_insecure"]
        )


@asynccontextmanager
async def serve_cluster(
    cluster: Cluster, listen: EtcdListen, directory: Path
) -> AsyncIterator[list[str]]:
    """Serve the etcd API for each store member, and yield usage instructions to print.

    With TLS, the client certificates are written to ``directory``, where ``pki issue --etcd`` can
    create more.
    """
    names = {"127.0.0.1", "localhost", (cluster.config.listen or "").rpartition(":")[0]}
    if listen.secure and listen.host not in names:
        raise click.UsageError(
            f"--etcd-listen https://{listen.host}: the serving certificate is for "
            f"{', '.join(sorted(names - {''}))}; use one of these hosts"
        )
    keys, masters = cluster.keys, cluster.config.masters
    cluster_id = cluster_number(keys.authority)
    async with AsyncExitStack() as stack:
        with as_failure(CannotListen, PkiError):
            tls = issue_certificates(keys, directory, listen.subjects) if listen.secure else None
            served = serve_members(
                cluster.actor, masters, listen, tls=tls, cluster_id=cluster_id, name="master"
            )
            urls = await stack.enter_async_context(served)
        yield usage_lines(urls, directory if listen.secure else None)


def usage_lines(urls: Sequence[str], certificates: Path | None) -> list[str]:
    """Return example shell commands to show the user once the etcd endpoints are up.

    One runs ``etcdctl`` against them. With TLS, another issues a further client certificate.
    """
    words = ["etcdctl", f"--endpoints={','.join(urls)}"]
    if certificates is None:
        return [shlex.join([*words, "endpoint", "status"])]
    directory = os.path.abspath(certificates)
    client = os.path.join(directory, f"etcd-{ROOT}")
    words += [f"--cacert={directory}/ca.crt", f"--cert={client}.crt", f"--key={client}.key"]
    more = ["kube-actors", "pki", "issue", os.path.relpath(certificates), "--etcd", "NAME"]
    return [
        shlex.join([*words, "endpoint", "status"]),
        f"{shlex.join(more)}    # issues a certificate for another etcd client",
    ]


async def serve_master(tasks: TaskGroup, master: "MasterProcess", listen: EtcdListen) -> None:
    """Start serving the etcd API for this master's store member, in the task group ``tasks``.

    Raises ClickException if the address or the certificates cannot be used.
    """
    pki, name = master.options.pki, master.options.name
    tls = None
    if listen.secure:
        if listen.host not in pki.hosts(name):
            raise click.UsageError(
                f"--etcd-listen https://{listen.host}: the certificate of {name} is for "
                f"{', '.join(pki.hosts(name))}; use one of these hosts"
            )
        if not pki.etcd_authority.exists():
            raise click.UsageError(
                f"--etcd-listen: the CA of etcd clients, {pki.etcd_authority}, does not "
                "exist; create it and a first client certificate with `kube-actors pki "
                f"issue {pki.path} --etcd root`"
            )
        chain, key = pki.path / f"{name}.crt", pki.path / f"{name}.key"
        tls = client_certificates(chain, key, pki, listen.subjects)
    with as_failure(CannotListen):
        listener, address = await listen.open()
    places = (master.number, *(one for one in master.master_list.places if one != master.number))
    members = tuple(member_address(place) for place in places)
    tasks.start_soon(serve_endpoint, master.actor, members, listener, address, tls, master.cluster)
