"""``kube-actors store snapshot``: save, inspect and restore backups of the store."""

from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.backups import keep_copy
from kube_actors.cli.default_directory import Kubeconfig, kubeconfig_option
from kube_actors.cli.errors import as_failure
from kube_actors.cli.flags import DIRECTORY, FILE
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import UserPath

if TYPE_CHECKING:
    from kube_actors.store import SavedSnapshot

_BEHIND = (
    "may be behind: no majority of members confirmed that it contains every acknowledged write"
)


@click.group()
def snapshot() -> None:
    """Save, inspect and restore snapshots of the store."""


@snapshot.command("save")
@kubeconfig_option
@click.argument("target", metavar="FILE", type=UserPath(dir_okay=False, allow_dash=True))
@click.option(
    "--data-dir",
    type=DIRECTORY,
    help="Save from this data directory instead of a running cluster, for example after the loss "
    "of a majority. It may belong to a stopped cluster, one member or several masters.",
)
def save(kubeconfig: Kubeconfig, target: str, data_dir: Path | None) -> None:
    """Save the store of a running cluster to FILE, atomically and verified; - is stdout."""
    from kube_actors.cli.remote import download
    from kube_actors.serialization import FileKind, is_stream, open_output
    from kube_actors.store import DiskError, decode_saved
    from kube_actors.store.backup import SAVED_PATTERN

    if data_dir and (kubeconfig.path or kubeconfig.context):
        raise click.UsageError(
            "--data-dir reads no running cluster: omit --kubeconfig and --context"
        )
    file = Path("/dev/stdout" if target == "-" else target)
    kind = FileKind("a saved snapshot", SAVED_PATTERN)
    with as_failure(DiskError, OSError), open_output(file, kind, private=True) as out:
        data = b"".join(_salvage(data_dir) if data_dir else download(kubeconfig, "store/snapshot"))
        saved = decode_saved(data, "the new snapshot")
        out.write(data)
        if file.is_file() and not is_stream(file):
            _protect_backup(file, saved)
    summary = f"{file}: revision {saved.revision}, {saved.keys} keys, {saved.size_bytes} bytes"
    echo(summary, err=is_stream(file))
    _warn_if_behind(file, saved)


def _salvage(data_dir: Path) -> Iterable[bytes]:
    from kube_actors.store.backup import salvage_snapshot

    blocks, notes = salvage_snapshot(data_dir)
    echo(*notes, err=True)
    return blocks


def _protect_backup(file: Path, new: "SavedSnapshot") -> None:
    """Refuse to replace a backup by a doubtful one, and keep a copy of one that has other data."""
    from kube_actors.store import CorruptLog, NewerFormat, decode_saved

    data = file.read_bytes()
    try:
        old = decode_saved(data, str(file))
    except NewerFormat:
        raise
    except CorruptLog:  # Nearly all of its data may still be there.
        if data.strip():
            keep_copy(file, data, "is damaged")
        return
    if new.includes(old):
        return
    if new.may_be_behind and not new.outranks(old):
        raise click.ClickException(
            f"{file} ({_position(old)}) was not replaced, because the new snapshot "
            f"({_position(new)}) may not contain its data, and {_BEHIND}; "
            "save it under another name"
        )
    keep_copy(file, data, "may have data that the new snapshot lacks", old.sha256)


def _position(saved: "SavedSnapshot") -> str:
    return f"term {saved.term}, index {saved.index}, revision {saved.revision}"


def _warn_if_behind(file: Path, saved: "SavedSnapshot") -> None:
    if saved.may_be_behind:
        echo(f"warning: {file} {_BEHIND}", err=True)


@snapshot.command("status")
@click.argument("file", type=FILE)
def status(file: Path) -> None:
    """Verify FILE and summarize its contents.

    Of two snapshots of one cluster, the later snapshot has the higher term; if the terms are equal,
    it has the higher index.
    """
    saved = _read(file)
    echo(f"revision      {saved.revision}")
    echo(f"compacted to  {saved.compact_revision}")
    echo(f"keys          {saved.keys}")
    echo(f"leases        {saved.leases}")
    echo(f"bytes         {saved.size_bytes}")
    echo(f"sha256        {saved.sha256}")
    echo(f"term          {saved.term}")
    echo(f"index         {saved.index}")


@snapshot.command("restore")
@click.argument("file", type=FILE)
@click.option(
    "--data-dir",
    required=True,
    type=DIRECTORY,
    help="The new data directory to restore the snapshot into.",
)
@click.option("--masters", default=3, show_default=True, help="Number of masters: 1, 3 or 5.")
@click.option(
    "--token",
    default="",
    help=(
        "Any string. Give each restore of the same snapshot file its own, "
        "so that the restored clusters cannot be confused."
    ),
)
@click.option(
    "--bump-revision",
    default=0,
    metavar="N",
    type=click.IntRange(min=0),
    help="Make the restored revision at least N higher than the revision in FILE.",
)
@click.option(
    "--mark-compacted",
    is_flag=True,
    expose_value=False,
    help="As in etcdutl, discard all old revisions. Every restore does so.",
)
@click.option(
    "--one",
    "alone",
    is_flag=True,
    help="Create the data directory of a single `master` process. Repeat the command with the "
    "same options for each master.",
)
def restore(file: Path, data_dir: Path, masters: int, **options: Any) -> None:
    """Create a new cluster's data directory from FILE; start it with `up --data-dir`.

    With --one, create the directory of just one master of a multi-process cluster.
    """
    import anyio

    from kube_actors.actor import Clock
    from kube_actors.api import RESTORE_STEP
    from kube_actors.cluster import record_nodes, restoring_store
    from kube_actors.store import DiskError, bump_to_clock, restore_directories

    saved = _read(file)
    if masters not in (1, 3, 5):
        raise click.UsageError(f"a cluster must have 1, 3 or 5 masters, not {masters}")
    # Each `--one` must write the same files, so the masters add the clock's part when they start.
    bump = RESTORE_STEP if options["alone"] else bump_to_clock(saved, Clock.of_machine().epoch_s)
    options["bump_revision"] = max(options["bump_revision"], bump)
    with as_failure(OSError, ValueError), restoring_store(data_dir, masters) as store:
        try:
            anyio.run(partial(restore_directories, saved, store, masters, **options))
        except DiskError as error:
            # Its own message names a temporary directory.
            cause = error.__cause__ or error
            raise click.ClickException(
                f"cannot write {data_dir}: {cause}; nothing was restored"
            ) from None
    if not options["alone"]:
        record_nodes(data_dir, _node_names(saved))
    revision = saved.revision + options["bump_revision"]
    whose = f"one of {masters} masters" if options["alone"] else f"{masters} masters"
    echo(f"{data_dir}: {saved.keys} keys at revision {revision} for {whose}")


def _node_names(saved: "SavedSnapshot") -> list[str]:
    """Return the nodes that ran in the saved cluster, without those that KWOK or a user made."""
    from kube_actors.apiserver.objects import decode_value, prefix_end, resource_prefix
    from kube_actors.node import has_own_kubelet

    prefix = resource_prefix("", "nodes")
    nodes = (decode_value(value, 0) for value in saved.values(prefix, prefix_end(prefix)))
    return [node["metadata"]["name"] for node in nodes if has_own_kubelet(node)]


def _read(file: Path) -> "SavedSnapshot":
    from kube_actors.store import CorruptLog, NewerFormat, decode_saved

    try:
        saved = decode_saved(file.read_bytes(), str(file))
    except NewerFormat as error:
        raise click.ClickException(str(error)) from None
    except CorruptLog as error:
        raise click.ClickException(
            f"{error}; use another file: save one with `kube-actors store snapshot save`"
        ) from None
    except OSError as error:
        raise click.ClickException(f"cannot read {file}: {error.strerror}") from None
    _warn_if_behind(file, saved)
    return saved
