"""``kube-actors store``: administer a running cluster's store, or its files."""

from pathlib import Path
from typing import Any

import click

from kube_actors.cli.default_directory import Kubeconfig, kubeconfig_option
from kube_actors.cli.errors import as_failure
from kube_actors.cli.output import echo
from kube_actors.cli.snapshot import snapshot


@click.group()
def store() -> None:
    """Administer the cluster's etcd-like store: members, alarms, snapshots and repair.

    `serve` runs the store without Kubernetes.
    """


def _ask(kubeconfig: Kubeconfig, verb: str, **fields: Any) -> dict[str, Any]:
    from kube_actors.cli.remote import request_json

    return request_json(kubeconfig, f"store/{verb}", fields)


@store.command()
@kubeconfig_option
def members(kubeconfig: Kubeconfig) -> None:
    """List the members of the Raft group."""
    found = _ask(kubeconfig, "members")["members"]
    echo(f"{'MEMBER':<8}{'ROLE':<10}{'STORE':<16}NAME")
    for one in found:
        role = "learner" if one["learner"] else "voter"
        address = one["address"] or f"store/{one['id']}"
        echo(f"{one['id']:<8}{role:<10}{address:<16}{one['name']}".rstrip())


@store.command()
@kubeconfig_option
@click.argument("name")
def add(kubeconfig: Kubeconfig, name: str) -> None:
    """Add the master NAME (as on its certificate) as a learner. Start its process afterwards."""
    answer = _ask(kubeconfig, "add", name=name)
    (one,) = answer["members"]
    if not answer.get("can_join", True):
        echo(
            f"{name} is member {one['id']}, a learner, but no master can join this cluster, "
            "because all its masters run in one process"
        )
        echo(f"remove the learner with `kube-actors store remove {one['id']}`")
        echo("to change the number of masters, save a snapshot and restore it with --masters")
        return
    echo(f"{name} is member {one['id']}, a learner: start it with")
    echo(
        f"  kube-actors master --name {name} --join {name}@{one['id']}=HOST:PORT --join … (as the "
        "others) --pki … --data-dir …"
    )
    echo("the member becomes a voter once it has caught up")


@store.command()
@kubeconfig_option
@click.argument("member", type=int)
@click.option(
    "--yes",
    is_flag=True,
    help="Do not ask for confirmation, even if the store could then tolerate no further failure.",
)
def remove(kubeconfig: Kubeconfig, member: int, yes: bool) -> None:
    """Permanently remove MEMBER (its number in `members`); its process then exits."""
    if not yes and (harm := _harm(kubeconfig, member)):
        click.confirm(f"{harm}. Remove it (--yes)?", abort=True, err=True)
    left = _ask(kubeconfig, "remove", member=member)["members"]
    echo(f"member {member} was removed, {len(left)} are left")


def _harm(kubeconfig: Kubeconfig, member: int) -> str:
    """Describe the fault tolerance lost by removing a member; "" if it is safe or already down."""
    from kube_actors.cli.remote import request_json

    known = request_json(kubeconfig, "status")["store"]["members"]
    answering = {f"store/{place}" for place, state in known.items() if state["answers"]}
    voters = [one for one in _ask(kubeconfig, "members")["members"] if not one["learner"]]
    well = {one["id"] for one in voters if (one["address"] or f"store/{one['id']}") in answering}
    left, left_well = len(voters) - 1, len(well) - 1
    if member not in well or left_well != left // 2 + 1:
        return ""  # With fewer voters than that, the store refuses the removal.
    return (
        f"without member {member}, {left_well} of {left} voters answer, and one more "
        "failure would lose the quorum"
    )


@store.command()
@kubeconfig_option
@click.argument("member", type=int)
def promote(kubeconfig: Kubeconfig, member: int) -> None:
    """Promote the learner MEMBER to a voter; fails while it is lagging."""
    _ask(kubeconfig, "promote", member=member)
    echo(f"member {member} votes")


@store.command()
@kubeconfig_option
@click.argument("member", type=int)
@click.option("--name", default="", help="The name of the process that runs this store member.")
@click.option(
    "--peer-url",
    "peer_urls",
    multiple=True,
    help="A URL at which the other members reach this member.",
)
@click.option(
    "--client-url",
    "client_urls",
    multiple=True,
    help="A URL at which this member serves the etcd API.",
)
def update(
    kubeconfig: Kubeconfig, member: int, name: str, peer_urls: tuple[str, ...], client_urls: Any
) -> None:
    """Change the name or URLs of MEMBER; omitted values stay as they are."""
    if not (name or peer_urls or client_urls):
        raise click.UsageError("nothing to update: give --name, --peer-url or --client-url")
    changes = {"name": name, "peerUrls": list(peer_urls), "clientUrls": list(client_urls)}
    _ask(kubeconfig, "update", member=member, **changes)
    echo(f"member {member} was updated")


@store.command()
@kubeconfig_option
def alarms(kubeconfig: Kubeconfig) -> None:
    """List the alarms that are raised."""
    for alarm in _ask(kubeconfig, "alarms")["alarms"]:
        echo(f"store/{alarm['member']} {alarm['kind'].upper()} {alarm['text']}".rstrip())


@store.command()
@kubeconfig_option
@click.argument("kind", type=click.Choice(["nospace", "corrupt"]), default="nospace")
def disarm(kubeconfig: Kubeconfig, kind: str) -> None:
    """Clear an alarm on all members, after freeing space or replacing the corrupt member.

    Before it clears a nospace alarm, it discards all old revisions, which count towards the quota.
    """
    cleared = _ask(kubeconfig, "disarm", kind=kind)["alarms"]
    for alarm in cleared:
        echo(f"store/{alarm['member']} {kind.upper()} alarm was cleared")
    if not cleared:
        echo(f"no {kind.upper()} alarm is raised", err=True)


@store.command()
@kubeconfig_option
def defrag(kubeconfig: Kubeconfig) -> None:
    """Replace every member's log by a snapshot, one member after the other."""
    from kube_actors.cli.remote import CannotReach

    answer = _ask(kubeconfig, "defrag")
    for place, sizes in answer["members"].items():
        before, after = sizes["before"], sizes["after"]
        echo(
            f"store/{place}: log {before['logBytes']} -> {after['logBytes']} bytes, "
            f"data {before['sizeBytes']} -> {after['sizeBytes']} bytes, "
            f"{after['inUseBytes']} in use"
        )
    if failed := answer.get("failed"):
        raise CannotReach("; ".join(f"store/{n} was left out: {why}" for n, why in failed.items()))


@store.command("move-leader")
@kubeconfig_option
@click.argument("member", type=int)
def move_leader(kubeconfig: Kubeconfig, member: int) -> None:
    """Transfer leadership to MEMBER (its number in `members`)."""
    echo(f"member {_ask(kubeconfig, 'move-leader', member=member)['leader']} leads")


@store.command()
@click.argument("target", metavar="DIR|store/N")
@click.option(
    "--member",
    default=0,
    help="The member's number, if the directory's contents and name do not show it.",
)
@kubeconfig_option
def rebuild(target: str, member: int, kubeconfig: Kubeconfig) -> None:
    """Rebuild a store member from its peers.

    The member's old log is set aside as soon as the peers no longer need it.

    DIR is the directory of a stopped member, which is rebuilt at its next start: for example
    DATA_DIR/store/3 for `up`, or DATA_DIR/store for `master`. To rebuild a member of a running
    `up`, give its name instead, such as `store/3`.
    """
    from kube_actors.cluster import check_not_in_rebuild
    from kube_actors.store import CorruptLog, DiskError, NewerFormat, prepare_rebuild
    from kube_actors.store.disk import IdentityFile

    if target.isdecimal() and not Path(target).exists():
        raise click.UsageError(
            f"there is no directory {target}; to rebuild a member of a running `up`, give its name "
            "from the column STORE of `store members`, such as store/3"
        )
    if target.startswith("store/") and target.removeprefix("store/").isdecimal():
        place = int(target.removeprefix("store/"))
        answer = _ask(kubeconfig, "rebuild", master=place)
        echo(f"{target}, until now member {answer['member']}, is being rebuilt")
        return
    with as_failure(DiskError, OSError):
        check_not_in_rebuild(Path(target))
        try:
            number = prepare_rebuild(Path(target), member)
        except NewerFormat:
            raise
        except CorruptLog as error:
            raise click.ClickException(
                f"{error}; give the member's number, as in `store members`, with --member"
            ) from None
        has_log = IdentityFile(Path(target)).load().has_log
    fate = "is kept until the other members no longer need it" if has_log else "was put aside"
    whose = f" of member {number}" if number else ""
    echo(
        f"{target}: the log{whose} {fate}. Start the member: if its peers have a majority, "
        "it gets a new member number and all data from them"
    )


store.add_command(snapshot)
