"""``kube-actors store``: administer a running cluster's store, or its files."""

from pathlib import Path
from typing import Any

import click

from kube_actors.cli.default_directory import Kubeconfig, kubeconfig_option
from kube_actors.cli.errors import as_failure
from kube_actors.cli.flags import DIRECTORY, FILE
from kube_actors.cli.output import echo
from kube_actors.host import sync_file


@click.group()
def store() -> None:
    """Administer the cluster's etcd-like store: members, alarms, snapshots and repair.

    `serve` runs the store without Kubernetes.
    """


def _ask(kubeconfig: Kubeconfig, verb: str, **asked: Any) -> dict[str, Any]:
    from kube_actors.cli.remote import request_json

    return request_json(kubeconfig, f"store/{verb}", asked)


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
    """Add the master NAME, the name on its certificate, as a learner; then start its process."""
    (one,) = _ask(kubeconfig, "add", name=name)["members"]
    echo(f"{name} is member {one['id']}, a learner: start it with")
    echo(
        f"  kube-actors master --name {name} --join {name}@{one['id']}=HOST:PORT --join … (as the "
        "others) --pki … --data-dir …"
    )
    echo("it votes once it has caught up")


@store.command()
@kubeconfig_option
@click.argument("member", type=int)
@click.option(
    "--yes", is_flag=True, help="Skip the confirmation, even if the group would be degraded."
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
    if member not in well or left_well > left // 2 + 1:
        return ""
    return f"without member {member}, {left_well} of {left} voters answer and no more may fail"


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
@click.option("--name", default="", help="Its process's name.")
@click.option("--peer-url", "peer_urls", multiple=True, help="Where other members reach it.")
@click.option("--client-url", "client_urls", multiple=True, help="Where it serves etcd's API.")
def update(
    kubeconfig: Kubeconfig, member: int, name: str, peer_urls: tuple[str, ...], client_urls: Any
) -> None:
    """Change the name or URLs of MEMBER; omitted values stay as they are."""
    if not (name or peer_urls or client_urls):
        raise click.UsageError("nothing to update: give --name, --peer-url or --client-url")
    said = {"name": name, "peerUrls": list(peer_urls), "clientUrls": list(client_urls)}
    _ask(kubeconfig, "update", member=member, **said)
    echo(f"member {member} was updated")


@store.command()
@kubeconfig_option
def alarms(kubeconfig: Kubeconfig) -> None:
    """List the alarms that are raised."""
    _show_alarms(_ask(kubeconfig, "alarms"))


@store.command()
@kubeconfig_option
@click.argument("kind", type=click.Choice(["nospace", "corrupt"]), default="nospace")
def disarm(kubeconfig: Kubeconfig, kind: str) -> None:
    """Clear an alarm on all members, after freeing space or replacing the corrupt member."""
    _show_alarms(_ask(kubeconfig, "disarm", kind=kind))


def _show_alarms(answer: dict[str, Any]) -> None:
    for alarm in answer["alarms"]:
        echo(f"store/{alarm['member']} {alarm['kind'].upper()} {alarm['text']}".rstrip())


@store.command()
@kubeconfig_option
def defrag(kubeconfig: Kubeconfig) -> None:
    """Replace every member's log by a snapshot, one member after the other."""
    for place, sizes in _ask(kubeconfig, "defrag")["members"].items():
        before, after = sizes["before"], sizes["after"]
        echo(
            f"store/{place}: log {before['logBytes']} -> {after['logBytes']} bytes, "
            f"data {before['sizeBytes']} -> {after['sizeBytes']} bytes, "
            f"{after['inUseBytes']} in use"
        )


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
    """Rebuild a member from its peers: its log is set aside, and the group loses no data.

    DIR is the directory of a member that is not running: DATA_DIR/store/3 of an `up`,
    DATA_DIR/store of a `master`. It is rebuilt at its next start. `store/3` is a member of a
    running `up`.
    """
    from kube_actors.store import DiskError, prepare_rebuild

    if target.startswith("store/") and target.removeprefix("store/").isdecimal():
        place = int(target.removeprefix("store/"))
        answer = _ask(kubeconfig, "rebuild", master=place)
        echo(f"{target}, until now member {answer['member']}, is being rebuilt")
        return
    with as_failure(DiskError, OSError):
        number = prepare_rebuild(Path(target), member)
    whose = f" of member {number}" if number else ""
    echo(
        f"{target}: the log{whose} was put aside; start it, and it gets everything from its peers "
        "under a new number"
    )


@store.group()
def snapshot() -> None:
    """Save, inspect and restore snapshots of the store."""


@snapshot.command("save")
@kubeconfig_option
@click.argument("file", type=FILE)
def save(kubeconfig: Kubeconfig, file: Path) -> None:
    """Save the store of a running cluster to FILE, atomically and verified."""
    from kube_actors.cli.remote import download
    from kube_actors.serialization import private_opener
    from kube_actors.store import CorruptLog, decode_saved

    part = file.with_name(file.name + ".part")
    try:
        # A leftover may be anybody's to read; the file holds every Secret.
        part.unlink(missing_ok=True)
        with open(part, "xb", opener=private_opener) as out:
            download(kubeconfig, "store/snapshot", out)
            out.flush()
            sync_file(out.fileno())
        saved = decode_saved(part.read_bytes(), str(part))
        part.replace(file)
    except CorruptLog as error:
        raise click.ClickException(f"the downloaded snapshot is damaged: {error}") from None
    except OSError as error:
        raise click.ClickException(f"cannot write {part}: {error.strerror}") from None
    finally:
        part.unlink(missing_ok=True)
    echo(f"{file}: revision {saved.revision}, {saved.keys} keys, {saved.size_bytes} bytes")


@snapshot.command("status")
@click.argument("file", type=FILE)
def status(file: Path) -> None:
    """Verify FILE and summarize its contents."""
    saved = _read(file)
    echo(f"revision      {saved.revision}")
    echo(f"compacted to  {saved.compact_revision}")
    echo(f"keys          {saved.keys}")
    echo(f"leases        {saved.leases}")
    echo(f"bytes         {saved.size_bytes}")
    echo(f"sha256        {saved.sha256}")


@snapshot.command("restore")
@click.argument("file", type=FILE)
@click.option(
    "--data-dir",
    required=True,
    type=DIRECTORY,
    help="The new data directory.",
)
@click.option("--masters", default=3, show_default=True, help="Number of masters: 1, 3 or 5.")
@click.option("--token", default="", help="Distinguishes clusters restored from the same file.")
@click.option(
    "--bump-revision", default=0, metavar="N", help="Raise the revision by N over that in FILE."
)
@click.option(
    "--mark-compacted",
    is_flag=True,
    help="Compact all history, so that clients with old revisions relist.",
)
@click.option(
    "--one",
    "alone",
    is_flag=True,
    help="Make the directory of one `master` process; repeat it, with the same options, for each.",
)
def restore(file: Path, data_dir: Path, masters: int, **options: Any) -> None:
    """Create a new cluster's data directory from FILE; start it with `up --data-dir`.

    With --one, create the directory of just one master of a multi-process cluster.
    """
    import anyio

    from kube_actors.cluster import record_master_count
    from kube_actors.serialization import make_private_directory
    from kube_actors.store import DiskError, restore_directories

    saved = _read(file)
    if masters not in (1, 3, 5):
        raise click.UsageError(f"a cluster must have 1, 3 or 5 masters, not {masters}")

    place = data_dir / "store"
    if place.exists() and any(place.iterdir()):
        raise click.ClickException(f"{place} is not empty: restore into a new directory")

    async def run() -> None:
        await restore_directories(saved, place, masters, **options)

    with as_failure(DiskError, OSError, ValueError):
        make_private_directory(data_dir)
        record_master_count(data_dir, masters)
        anyio.run(run)
    revision = saved.revision + options["bump_revision"]
    whose = f"one of {masters} masters" if options["alone"] else f"{masters} masters"
    echo(f"{data_dir}: {saved.keys} keys at revision {revision} for {whose}")


def _read(file: Path) -> Any:
    from kube_actors.store import CorruptLog, NewerFormat, decode_saved

    try:
        return decode_saved(file.read_bytes(), str(file))
    except NewerFormat as error:
        raise click.ClickException(str(error)) from None
    except CorruptLog as error:
        raise click.ClickException(
            f"{error}; use another file: save one with `kube-actors store snapshot save`"
        ) from None
    except OSError as error:
        raise click.ClickException(f"cannot read {file}: {error.strerror}") from None
