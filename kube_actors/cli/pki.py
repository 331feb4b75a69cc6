"""``kube-actors pki``: the certificates with which a cluster's processes authenticate."""

import os
import time
from datetime import UTC, datetime
from pathlib import Path
from random import Random

import click

from kube_actors.cli import flags
from kube_actors.cli.errors import as_failure
from kube_actors.cli.output import echo

DAY_S = 86_400.0


@click.group()
def pki() -> None:
    """Create and list the certificates of a multi-process cluster."""


@pki.command("init")
@click.argument("directory", type=flags.DIRECTORY)
def pki_init(directory: Path) -> None:
    """Create a new cluster's CA, token signing key and admin credentials in DIRECTORY."""
    from kube_actors.cluster import NoFreeBlock, claim_block
    from kube_actors.cluster.processes import PkiDirectory, PkiError

    with as_failure(PkiError, NoFreeBlock):
        claim = claim_block(Random(os.urandom(8)).randrange(200))
        claim.close()
        PkiDirectory.create(directory, block=claim.block, now_s=time.time(), entropy=os.urandom)
    echo(f"created the CA of a new cluster in {directory}: keep its keys secret")
    echo(f"pods and services will have addresses in 127.{claim.block}.0.0/16")
    echo(f"next: kube-actors pki issue {directory} m1 m2 m3")
    echo(f"      kube-actors pki issue {directory} --node n1")


@pki.command("issue")
@click.argument("directory", type=flags.DIRECTORY)
@click.argument("names", nargs=-1, required=True, metavar="NAME...")
@click.option(
    "--host", "hosts", multiple=True, help="A host name or address to put in the certificate."
)
@click.option(
    "--days",
    default=365,
    show_default=True,
    type=click.IntRange(1, 3650),
    help="Days until the certificates expire.",
)
@click.option("--node", is_flag=True, help="Issue node certificates, which cannot serve the API.")
@click.option(
    "--etcd", is_flag=True, help="Issue client certificates valid only for the etcd endpoints."
)
def pki_issue(
    directory: Path,
    names: tuple[str, ...],
    hosts: tuple[str, ...],
    days: int,
    *,
    node: bool,
    etcd: bool,
) -> None:
    """Issue a certificate for each process NAME, valid as client and server in mutual TLS."""
    from kube_actors.cluster.processes import PkiDirectory, PkiError

    if etcd and (node or hosts):
        raise click.UsageError("--etcd cannot be combined with --node or --host")
    ca, chance = PkiDirectory(directory), os.urandom
    for name in names:
        now_s, valid_s = time.time(), days * DAY_S
        with as_failure(PkiError, ValueError):
            if etcd:
                issued = ca.issue_etcd_client(name, now_s=now_s, entropy=chance, valid_s=valid_s)
            else:
                issued = ca.issue(
                    name, hosts, now_s=now_s, entropy=chance, valid_s=valid_s, node=node
                )
        echo(
            f"issued {issued.name}.crt and {issued.name}.key, good until {issued.expires:%Y-%m-%d}"
        )


@pki.command("show")
@click.argument("directory", type=flags.DIRECTORY)
def pki_show(directory: Path) -> None:
    """List the certificates in DIRECTORY, with their hosts and expiry dates."""
    from kube_actors.cluster.processes import PkiDirectory, PkiError

    with as_failure(PkiError):
        found = PkiDirectory(directory).show()
    now = datetime.fromtimestamp(time.time(), UTC)
    echo(f"{'NAME':<16} {'EXPIRES':<12} {'DAYS LEFT':<10} HOSTS")
    for each in found:
        left = (each.expires - now).days
        days = f"{left}" if each.expires > now else "EXPIRED"
        hosts = "the authority" if each.authority else ",".join(each.hosts)
        echo(f"{each.name:<16} {each.expires:%Y-%m-%d}   {days:<10} {hosts}".rstrip())
