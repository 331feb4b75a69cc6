"""Declares the commands that serve: ``up``, ``run``, ``master``, ``node`` and ``store serve``."""

import copy
from pathlib import Path
from typing import Any, Final

import click

from kube_actors._base.lazy import import_uncollected
from kube_actors.cli import flags
from kube_actors.cli.parameters import InputPath, reject_given
from kube_actors.cli.protocol import OPTION_HELP, PROTOCOL_HELP
from kube_actors.cli.sections import SectionedCommand

_raft = click.option(
    "--raft",
    multiple=True,
    metavar="NAME=VALUE",
    help="A Raft option of the store, such as pre_vote=false or quorum=flexible:4/2.",
)


_CLUSTER_SECTIONS: Final = {
    "Usual options": "--as --masters --nodes --runtime --filename --data-dir --dashboard --config",
    "Pods and nodes": "--images --local-images --pod-network --pod-access --ip-family --dns "
    "--allow-host-port --extra-mount --isolation --cri-socket --stages --eviction-*",
    "Control plane": "--listen --kubeconfig --quick --skip-idle --controllers --scheduler* "
    "--kubernetes-version --enable-admission-plugins --authentication-config --event-ttl",
    "Store": "--raft --protocol* --store-quota --store* --etcd-*",
    "Logs": "--log-* --audit-*",
}


@click.command(cls=SectionedCommand, sections=_CLUSTER_SECTIONS)
@click.option("--config", type=InputPath(), help="A cluster file; other options override it.")
@click.option("--masters", default=3, show_default=True, help="Number of masters: 1, 3 or 5.")
@click.option("--nodes", default=3, show_default=True, help="Number of nodes.")
@flags.runtime
@click.option(
    "--stages",
    type=flags.EXISTING,
    multiple=True,
    help="A file or directory of KWOK Stages, which drive the Nodes annotated "
    "kwok.x-k8s.io/node=fake.",
)
@click.option(
    "--ip-family",
    default="ipv4",
    help="ipv4 (default), ipv6 or dual; IPv6 needs --pod-network namespaces or simulated nodes.",
)
@click.option(
    "--pod-network",
    type=click.Choice(["loopback", "namespaces", "private", "reserved", "auto"]),
    default="loopback",
    show_default=True,
    help="The pod network. loopback: pods get loopback addresses; namespaces: each pod gets a "
    "network namespace, with nftables; private: namespaces with RFC 1918 addresses; "
    "reserved: namespaces with addresses in 240.0.0.0/8; auto: namespaces if this machine "
    "supports them.",
)
@click.option(
    "--data-dir",
    type=flags.DIRECTORY,
    help="Keep the store in this directory [default: in memory].",
)
@click.option(
    "--listen",
    default="127.0.0.1:6443",
    show_default=True,
    metavar="HOST:PORT",
    help="Address on which to serve the Kubernetes API.",
)
@click.option(
    "-f",
    "--filename",
    "manifests",
    multiple=True,
    type=InputPath(dir_okay=True),
    help="Apply this file, directory or - (stdin) once the cluster is ready; may be repeated.",
)
@click.option(
    "--kubeconfig",
    type=flags.FILE,
    help="The kubeconfig to merge into [default: DATA_DIR/kubeconfig or .kube-actors/kubeconfig].",
)
@flags.quick
@_raft
@click.option("--protocol", metavar="NAME", help=PROTOCOL_HELP)
@click.option("--protocol-option", multiple=True, metavar="NAME=VALUE", help=OPTION_HELP)
@click.option("--dns/--no-dns", default=True, help="Serve cluster DNS [default: on].")
@click.option(
    "--allow-host-port",
    "allow_host_ports",
    type=click.IntRange(1, 65535),
    multiple=True,
    metavar="PORT",
    help="Let pods reach this TCP port of 127.0.0.1 at host.kube-actors.internal; may be repeated.",
)
@click.option(
    "--controllers",
    multiple=True,
    metavar="LIST",
    help="The controllers to run, separated by commas: '*' for all (default), '-*' for none, "
    "NAME to add a controller, -NAME to leave it out.",
)
@click.option("--scheduler/--no-scheduler", default=True, help="Run the scheduler [default: on].")
@flags.dashboard
@flags.etcd_listener
@click.option(
    "--store",
    metavar="etcd=URL[,URL]",
    help="Keep the cluster's state in this external etcd instead of the embedded store.",
)
@click.option(
    "--store-cacert",
    type=flags.EXISTING,
    help="CA certificate of the external etcd (PEM).",
)
@click.option(
    "--store-cert",
    type=flags.EXISTING,
    help="Client certificate for the external etcd (PEM).",
)
@click.option(
    "--store-key",
    type=flags.EXISTING,
    help="Client key for the external etcd (PEM).",
)
@click.option("--store-user", metavar="NAME", help="User name for etcd authentication.")
@click.option(
    "--store-password-file",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="File with the etcd user's password.",
)
@flags.quota
@flags.api
@flags.log
@flags.backend
def up(**options: Any) -> None:
    """Run a cluster until Ctrl-C.

    \b
    Examples:
      kube-actors up --dashboard
      kube-actors up --masters 1 --data-dir data -f app.yaml
    """
    from kube_actors.cli.up import run_up

    run_up(**options)


def _options_of_up(**changes: dict[str, object]) -> list[click.Parameter]:
    """Copy the options of ``up``, with other attributes for those that are named."""
    options = [copy.copy(option) for option in up.params]
    for option in options:
        vars(option).update(changes.get(option.name or "", {}))
    return options


@click.command(
    cls=SectionedCommand,
    sections=_CLUSTER_SECTIONS,
    context_settings={"allow_interspersed_args": False},
    options_metavar="[OPTIONS] --",
    params=_options_of_up(
        masters={"default": 1},
        nodes={"default": 1},
        pod_network={"default": "auto"},
        listen={"default": "127.0.0.1:0"},
        log_level={"default": "error"},
        kubeconfig={"help": "Also add the cluster to this kubeconfig."},
    ),
)
@click.option(
    "--as",
    "tool",
    type=click.Choice(["envtest", "kind"]),
    help="Let COMMAND start its own clusters, through stand-ins for this tool's programs. "
    "envtest: etcd and kube-apiserver, by default without controllers; kind: the kind command.",
)
@click.option(
    "--pod-access/--no-pod-access",
    default=True,
    help="Let COMMAND connect to pod and Service addresses of the namespace network. Without "
    "root, this disables sudo and other set-user-ID programs in it [default: on].",
)
@click.option(
    "--skip-idle",
    is_flag=True,
    help="Skip the time in which the cluster, its pods and COMMAND are all idle.",
)
@click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED)
def run(**options: Any) -> None:
    """Run COMMAND against a new cluster, and exit with its exit code.

    \b
    Examples:
      kube-actors run -- pytest
      kube-actors run --nodes 3 -f app.yaml -- kubectl get pods
      kube-actors run --as envtest --skip-idle -- make test
      kube-actors run --as kind --runtime oci -- make test-e2e

    COMMAND finds the cluster through $KUBECONFIG. When it exits, the cluster and every process
    that it left running are ended.

    With --as, exit with 2 if COMMAND succeeded without starting a cluster through the stand-ins.
    With --protocol, exit with 1 if the store has lost an object or broken another invariant.
    """
    import_uncollected("kube_actors.cli.run").run_command(**options)


@click.command()
@flags.joining
@click.option(
    "--data-dir",
    required=True,
    type=flags.DIRECTORY,
    help="Data directory for this master's store member.",
)
@click.option(
    "--listen",
    default="127.0.0.1:6443",
    show_default=True,
    metavar="HOST:PORT",
    help="Where this master serves the API.",
)
@click.option(
    "--kubeconfig",
    type=flags.FILE,
    help="The kubeconfig to merge into [default: DATA_DIR/kubeconfig].",
)
@flags.dashboard
@flags.etcd_listener
@flags.quota
@flags.api
@_raft
@click.option(
    "--learner",
    is_flag=True,
    help="Stay a non-voting learner until `store promote`, instead of becoming a voter after "
    "catching up.",
)
def master(**options: Any) -> None:
    """Run one master in this process; 1, 3 or 5 such processes make a cluster.

    To join a running cluster, get a member number from `kube-actors store add NAME`, and
    pass --join NAME@NUMBER=HOST:PORT for this master.
    """
    from kube_actors.cli.master import run_master_process

    run_master_process(**options)


@click.command()
@flags.joining
@click.option(
    "--data-dir",
    type=flags.DIRECTORY,
    help="Directory for the pods' files [default: a temporary directory, deleted when the node "
    "exits].",
)
@flags.runtime
def node(**options: Any) -> None:
    """Run one node in this process, joined to the masters of `kube-actors master`."""
    from kube_actors.cli.node import run_node_process

    if options["runtime"] != "cri":
        reject_given("--runtime cri", "--cri-socket")
    run_node_process(**options)


@click.command()
@click.option(
    "--members",
    type=int,
    help="Number of members: 1, 3 or 5 [default: as many as --data-dir holds, or 1].",
)
@click.option(
    "--listen",
    "--etcd-listen",
    "listen",
    metavar="https://HOST:PORT|unix:PATH",
    help="Member 1's address; the other members take the next ports, or PATH.2 and so on. https "
    "admits clients with a certificate, and a Unix socket admits the current user [default: "
    "unix:DATA_DIR/etcd.sock or unix:.kube-actors/etcd.sock].",
)
@click.option(
    "--advertise-host",
    default="",
    metavar="HOST",
    help="With https, the host that clients connect to, if it differs from the host in --listen.",
)
@click.option(
    "--etcd-insecure-admit-every-local-process",
    "insecure",
    is_flag=True,
    help="Allow --listen HOST:PORT without TLS, on a loopback address: every process of the "
    "machine may then read and write everything.",
)
@click.option(
    "--data-dir",
    type=flags.DIRECTORY,
    help="Keep the data in this directory [default: in memory].",
)
@flags.quota
@flags.log
@flags.backend
def serve(**options: Any) -> None:
    """Run the store as an etcd cluster, without Kubernetes, until Ctrl-C."""
    from kube_actors.cli.store_server import run_store_server

    run_store_server(**options)
