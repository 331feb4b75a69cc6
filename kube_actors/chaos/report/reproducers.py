"""Packs what a store's maintainer needs to see a loss of data without kube-actors."""

import gzip
import io
import math
import platform
import re
import tarfile
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from copy import copy
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Final

from kube_actors.api.manifest import dump_yaml
from kube_actors.campaign.redaction import Redactor, current_redactor
from kube_actors.chaos.judge.identity import DATA_CHECKS, READINESS_CHECKS
from kube_actors.chaos.plan import Plan, input_objects
from kube_actors.chaos.record import SavedVolume, without_values
from kube_actors.chaos.report.disks import assumption_lines, describe_loss
from kube_actors.chaos.report.failed_checks import failed_checks
from kube_actors.chaos.report.logs import log_file
from kube_actors.chaos.report.names import with_names
from kube_actors.chaos.report.result import Result
from kube_actors.client import objects_of
from kube_actors.node.images import Catalogue
from kube_actors.node.images.stock import describe
from kube_actors.serialization import output_kinds, printable, write_attachment
from kube_actors.simulation.files.fuse import FILES, OPERATIONS, VOLUME_BYTES_MAX

UNREDACTED_VOLUMES: Final = (
    "It holds the volume's files as they were, with any password or data in them, so only you can "
    "read it."
)
_NAME: Final = "kube-actors-reproducer.tar"
"""The file name in the gzip header, by which a later run recognizes the file."""
_LOSSES_MAX: Final = 20
_EARLIER_STEPS_MAX: Final = 6
_README: Final = """\
# {title}

{findings}

## What happened

{faults}{earlier}

{losses}

## To see it

You need only the store. Each directory below is a copy of a volume, taken before the store was
started on it again. Start the store on a copy of it, since a start changes the files, and read the
data back. The archive has the files' modes and numeric owners. If the store has several members,
the volumes that no fault hit are not here. The volumes are not redacted, unlike the other files.

{volumes}

## The other files

- `volumes/*/{operations}`: the last changes and syncs of that volume, oldest first. `LOST` marks
  one that did not reach the disk, and `PART` a write of which only a part did.
{files}

## Versions

{versions}
"""
_FILES: Final = {
    "lost-writes.txt": "each value that the store acknowledged, and then did not have.",
    "history.edn": "the clients' operations, in Jepsen's format.",
    "client.py": "the code that wrote and read the data.",
    "requests.txt": "the HTTP requests that wrote and read the data.",
    "manifests.yaml": "the store's command and settings. The values of Secrets are left out.",
    "pods.log": "what the store logged.",
}


def keep_needed_volumes(results: Sequence[Result]) -> list[Result]:
    """Return the runs that get a reproducer, and delete the saved volumes of the others.

    For each check of data or of a start, that is the worst run that has saved a volume.
    """
    saved = [run for run in results if any(map(_exists, run.record.saved_volumes))]
    kept = {
        id(check.runs[0]): check.runs[0]
        for check in failed_checks(saved, ())
        if check.violation.invariant in (*DATA_CHECKS, *READINESS_CHECKS)
    }
    for run in (run for run in saved if id(run) not in kept):
        for volume in run.record.saved_volumes:
            Path(volume.archive).unlink(missing_ok=True)
    return list(kept.values())


def write_reproducers(plan: Plan, results: Sequence[Result], directory: Path) -> dict[str, Path]:
    """Write ``run-N.tar.gz`` for the runs that get one; return the paths by the runs' names.

    Raises:
        OSError: A file cannot be written.
    """
    redactor = Redactor.of(input_objects(plan))
    redactor.update(current_redactor())
    numbers, paths = {id(run): number for number, run in enumerate(results)}, {}
    for run in keep_needed_volumes(results):
        name, buffer = f"run-{numbers[id(run)]}", io.BytesIO()
        with (
            gzip.GzipFile(_NAME, "wb", compresslevel=3, fileobj=buffer, mtime=0) as file,
            tarfile.open(fileobj=file, mode="w|") as tar,
        ):
            _pack(plan, run, name, tar, redactor)
        path = directory / f"{name}.tar.gz"
        paths[run.name] = write_attachment(
            path, buffer.getvalue(), output_kinds.REPRODUCER, private=True
        )
    return paths


def _exists(volume: SavedVolume) -> bool:
    return Path(volume.archive).exists()


def _pack(plan: Plan, run: Result, top: str, tar: tarfile.TarFile, redactor: Redactor) -> None:
    saved = list(filter(_exists, run.record.saved_volumes))
    # The run's own clock may be ahead, since it skips idle time.
    mtime = int(Path(saved[-1].archive).stat().st_mtime)
    folder = tarfile.TarInfo(top)  # It keeps the volumes private once they are unpacked.
    folder.type, folder.mode, folder.mtime = tarfile.DIRTYPE, 0o700, mtime
    tar.addfile(folder)
    volumes = [
        _add_volume(volume, top, f"volumes/{number}-{volume.pod.rpartition('/')[2]}", tar)
        for number, volume in enumerate(saved, 1)
    ]
    files = {name: content for name, content in _files(plan, run, redactor) if content}
    losses = [f"- {_as_text(describe_loss(loss))}" for loss in run.losses[:_LOSSES_MAX]]
    cause = _as_text(run.record.title) or "a power cut or disk fault"
    readme = _README.format(
        title=f"The check `{run.violations[0].invariant}` failed after: {cause}",
        findings="\n\n".join(
            "\n".join(f"> {_as_text(line)}" for line in with_names(each.text, run).split("\n"))
            for each in run.violations
        ),
        faults="\n".join(f"- at {at_s:.1f} s: {_as_text(text)}" for at_s, _, text in run.injected),
        earlier=_earlier_faults(run),
        losses="\n\n".join(["\n".join(losses), *assumption_lines(run.losses)]),
        volumes="\n".join(volumes),
        operations=OPERATIONS,
        files="\n".join(f"- `{name}`: {text}" for name, text in _FILES.items() if name in files),
        versions="\n".join(f"- {_as_text(line)}" for line in _versions(run)),
    )
    for name, content in {"README.md": readme, **files}.items():
        text = content.decode(errors="surrogateescape") if isinstance(content, bytes) else content
        data = redactor.text(text).encode(
            errors="surrogateescape" if isinstance(content, bytes) else "replace"
        )
        info = tarfile.TarInfo(f"{top}/{name}")
        info.size, info.mtime = len(data), mtime
        tar.addfile(info, io.BytesIO(data))


def _as_text(text: str) -> str:
    """Escape what Markdown would read as a link, code, emphasis or HTML, and control characters."""
    return re.sub(r"[`*\[\]<&]|\\(?=\W)|(?<![^\W_])_", r"\\\g<0>", printable(text))


def _as_code(text: str) -> str:
    """Return a Markdown code span, whose delimiters are longer than any backticks in it."""
    ticks = "`" * (max(map(len, re.findall("`+", text)), default=0) + 1)
    padding = " " if "`" in text else ""
    return f"{ticks}{padding}{printable(text)}{padding}{ticks}"


def _earlier_faults(run: Result) -> str:
    """List the last steps before this run on the same installation, which may share the blame."""
    if run.record.series is None:
        return ""
    earlier = run.record.series.entries[: -len(run.schedule.entries)][-_EARLIER_STEPS_MAX:]
    lines = "".join(f"\n- {_as_text(str(entry.fault))}" for entry in earlier)
    return (
        "\n\nThe store had seemed to recover from earlier faults, whose damage may show only now. "
        f"The last steps were:\n{lines}\n\nThe faults of this run changed these files:"
    )


def _add_volume(volume: SavedVolume, top: str, folder: str, tar: tarfile.TarFile) -> str:
    """Copy a saved volume into a folder of ``tar``, and return its line of the README."""
    with tarfile.open(volume.archive) as saved:
        has_files = FILES in saved.getnames()
        # Skipped time has dated the files ahead, and tar would warn of each.
        latest_s = max(member.mtime for member in saved.getmembers())
        ahead_s = max(math.ceil(latest_s - Path(volume.archive).stat().st_mtime), 0)
        for member in saved.getmembers():
            content = saved.extractfile(member) if member.isreg() else None
            moved = copy(member)
            moved.name, moved.pax_headers = f"{top}/{folder}/{member.name}", {}
            moved.mtime = max(member.mtime - ahead_s, 0)
            if member.islnk():
                moved.linkname = f"{top}/{folder}/{member.linkname}"
            tar.addfile(moved, content)
    when = f"after the {volume.cause} at {volume.time_s:.1f} s"
    if not has_files:
        limit = f"{VOLUME_BYTES_MAX >> 20} MiB, or a quarter of the free temporary space"
        return f"- `{folder}`, {when}: left out, since it exceeds {limit}."
    mounts = (
        f"{_as_code(f'{folder}/{FILES}{part}')} is {_as_code(path)}"
        for path, part in volume.mounts.items()
    )
    return f"- {', '.join(mounts)} of {volume.pod}, {when}."


def _files(plan: Plan, run: Result, redactor: Redactor) -> Iterator[tuple[str, str | bytes]]:
    lost = run.verdict.writes.lost if run.verdict.writes else ()
    yield "lost-writes.txt", "".join(f"{write.value}\n" for write in lost)
    yield "history.edn", run.history_file and zlib.decompress(run.history_file)
    if plan.client and plan.client.path.is_file():
        yield "client.py", plan.client.path.read_bytes()
    if requests := plan.requests:
        # Headers may hold credentials.
        lines = (f"{r.method} {r.target} {r.body}\n" for r in (requests.write, requests.read))
        yield "requests.txt", "".join(lines)
    objects = (
        without_values(o) if o["kind"] == "Secret" else o for o in objects_of(plan.manifests)
    )
    yield "manifests.yaml", "---\n".join(map(dump_yaml, redactor.data(list(objects))))
    yield "pods.log", log_file(run) if run.pod_logs else ""


def _describe_image(image: str, image_id: str) -> str:
    if not image_id.startswith("process://"):
        return f"image {image} {image_id}".rstrip()
    server = Catalogue().stock_server(image)
    program = (server and describe(server)) or "the test machine's programs"
    return f"in place of the image {image}: {program}"


def _versions(run: Result) -> Iterator[str]:
    images = {
        _describe_image(status["image"], status.get("imageID", ""))
        for pod in run.record.objects.get("pods", ())
        for status in pod.get("status", {}).get("containerStatuses", ())
    }
    yield from sorted(images)
    yield f"Linux {platform.release()} on {platform.machine()}"
    with suppress(PackageNotFoundError):
        yield f"kube-actors {version('kube-actors')}, with the seed {run.seed}"
