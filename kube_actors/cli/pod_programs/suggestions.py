"""Finds the Dockerfile of an image near the manifests, and suggests a catalogue entry."""

import os
import re
import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any, Final

import yaml

from kube_actors.cli.pod_programs.entries import derive_entry
from kube_actors.cli.pod_programs.usage import Usage
from kube_actors.node.images import Stage, read_dockerfile, split_name
from kube_actors.node.images.stock import SERVERS
from kube_actors.serialization import InputError, read_text

_NAME: Final = re.compile(r"(?i)(?:(.+)\.)?(?:docker|container)file(?:[.-](.+))?")
_SKIPPED: Final = ("node_modules", "vendor", "venv", "site-packages", "__pycache__")
_UP_MAX, _DEPTH_MAX, _DIRECTORIES_MAX = 3, 3, 2000


class Suggester:
    """Suggests entries for the unknown images among ``usages``.

    Args:
        manifests: The files and directories of the manifests.
        origin: The directory of the catalogue, to which an entry's paths are relative.
        usages: All images of the manifests.
    """

    def __init__(self, manifests: Sequence[Path], origin: Path, usages: Sequence[Usage]) -> None:
        self._roots = list(dict.fromkeys(_project(p) for p in manifests if os.path.exists(p)))
        paths = (Path(os.path.abspath(path)) for path in manifests)
        self._beside = {path if path.is_dir() else path.parent for path in paths}
        self._origin, self._usages = origin.absolute(), usages

    def __call__(self, usage: Usage) -> str:
        """Return the entry as one line of YAML, with a comment on what is left to do."""
        name = split_name(usage.image)[0]
        if (file := best_dockerfile(usage, self._usages, self._stages, self._beside)) is None:
            if (server := _last_name(name).replace("postgresql", "postgres")) in SERVERS:
                return _line(
                    name,
                    {"base": server},
                    "use this entry if the image works like the official image",
                )
            if usage.has_commands:
                return _line(name, [], "runs its containers' commands")
            return _line(name, ["PROGRAM", "ARGUMENT"], "")
        stage = self._stages[file]
        entry = derive_entry(stage, self._context(file, stage), self._origin)
        remarks = [f"from {os.path.relpath(file)}"]
        if stage.has_steps:
            remarks.append("first install on this machine what the Dockerfile's RUN steps install")
        remarks += [
            f"first build the files that the Dockerfile copies to {path}"
            for path in dict.fromkeys(stage.built)
        ]
        if not (stage.entrypoint or stage.command or "base" in entry or usage.has_commands):
            remarks += [f"add the entrypoint of {stage.base}"]
        return _line(name, entry, "; ".join(remarks))

    @cached_property
    def _stages(self) -> dict[Path, Stage]:
        stages = {}
        for file in (file for root in self._roots for file in _dockerfiles(root)):
            with suppress(InputError):
                if stage := read_dockerfile(read_text(file)):
                    stages[file] = stage
        return stages

    def _context(self, file: Path, stage: Stage) -> Path:
        """Return the nearest directory, up to the project's, that has most of what is copied."""
        inside = [up for up in file.parents if any(map(up.is_relative_to, self._roots))]
        return max(inside, key=lambda up: sum(os.path.exists(up / s) for s, _ in stage.copies))


def suggest_entry(image: str, container: str, origin: Path) -> str:
    """Suggest an entry for one container's image, from the working directory's Dockerfiles."""
    usage = Usage(image, "unknown", names=frozenset((container,)))
    # Other images may follow, so a Dockerfile must show a sign of building this one.
    return Suggester([Path()], origin, [usage, Usage("", "unknown")])(usage)


def best_dockerfile(
    usage: Usage, usages: Sequence[Usage], stages: Mapping[Path, Stage], beside: Collection[Path]
) -> Path | None:
    """Return the Dockerfile that fits an image best, unless it fits another image better.

    Without any sign, it must be the only one left for the only image left. ``beside`` are the
    manifests' directories, which decide a tie.
    """
    rivals = [each for each in usages if each is not usage and each.kind != "tool"]
    own = {file: _fit(usage, file, stage) for file, stage in stages.items()}
    free = [f for f in stages if all(_fit(other, f, stages[f]) <= own[f] for other in rivals)]
    best = max((own[file] for file in free), default=0)
    fitting = [file for file in free if own[file] == best]
    if not rivals and (near := [file for file in stages if file.parent in beside]):
        fitting = near
    fitting = [file for file in fitting if file.parent in beside] or fitting
    is_contested = not best and any(
        other.kind == "unknown" and not any(_fit(other, *each) for each in stages.items())
        for other in rivals
    )
    if is_contested or len({file.parent for file in fitting}) != 1:
        return None
    return min(fitting, key=lambda file: (-own[file], len(file.name)))


def _fit(usage: Usage, file: Path, stage: Stage) -> int:
    """Count the signs that a Dockerfile builds an image: its place and name, its base, a port."""
    found = _NAME.fullmatch(file.name)
    labels = {_letters(text) for text in (file.parent.name, *(found.groups("") if found else ()))}
    name = _last_name(usage.image)
    words = re.findall(r"[a-z0-9]+", name.lower())
    runs = {"".join(words[a:b]) for b in range(len(words) + 1) for a in range(b)}
    command_ports = re.findall(r"\b[0-9]{2,5}\b", " ".join((*stage.entrypoint, *stage.command)))
    return (
        3 * len(labels & runs)
        + (2 if labels & set(map(_letters, usage.names)) - {""} else 0)
        + (usage.kind == "server" and _last_name(stage.base) == name)
        + bool(usage.ports & {*stage.ports, *map(int, command_ports)})
    )


def _letters(text: str) -> str:
    return re.sub(r"[^a-z0-9]", "", text.lower())


def _last_name(image: str) -> str:
    return split_name(image)[0].rpartition("/")[2]


def _project(manifests: Path) -> Path:
    """Return the manifests' repository, or else the working directory above them, or their own."""
    path = Path(os.path.abspath(manifests))
    above = [path, *path.parents][0 if path.is_dir() else 1 :][: _UP_MAX + 1]
    tops = (up for up in above if os.path.exists(up / ".git"))
    beside = (up for up in above[:2] if os.path.exists(up / "Dockerfile"))
    return next(tops, None) or (Path.cwd() if Path.cwd() in above else next(beside, above[0]))


def _dockerfiles(root: Path) -> Iterator[Path]:
    queue = [root]
    for directory in queue:
        with suppress(OSError):
            for entry in sorted(os.scandir(directory), key=lambda entry: entry.name):
                if entry.is_file() and _NAME.fullmatch(entry.name):
                    yield Path(entry.path)
                elif entry.is_dir(follow_symlinks=False) and entry.name[0] != ".":
                    has_room = len(directory.parts) - len(root.parts) < _DEPTH_MAX
                    if has_room and len(queue) < _DIRECTORIES_MAX and entry.name not in _SKIPPED:
                        queue.append(Path(entry.path))


def _line(name: str, entry: Any, comment: str) -> str:
    text = yaml.safe_dump(
        {name: entry}, default_flow_style=True, sort_keys=False, width=sys.maxsize
    )
    return text.strip()[1:-1] + (f"  # {comment}" if comment else "")
