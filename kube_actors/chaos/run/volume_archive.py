"""Keeps copies of the FUSE volumes as faults left them, in case the run finds lost data."""

from pathlib import Path
from tempfile import mkdtemp
from typing import Final

import anyio
from attrs import evolve

from kube_actors.chaos.record import SavedVolume

_COPIES_MAX: Final = 9
"""A run keeps only its latest copies. Data that an earlier fault lost is missing in them too."""


class VolumeArchive:
    """Names the tar files in ``directory`` that the volumes of one run are saved to."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._saved: list[SavedVolume] = []

    def add(self, pod: str, mounts: dict[str, str], cause: str) -> str:
        """Return the path to which a volume is to be saved now. See ``SavedVolume``."""
        if len(self._saved) == _COPIES_MAX:
            Path(self._saved.pop(0).archive).unlink(missing_ok=True)
        path = f"{mkdtemp(dir=self._directory)}/volume.tar"
        self._saved.append(SavedVolume(anyio.current_time(), pod, mounts, cause, path))
        return path

    def saved(self, origin_s: float) -> tuple[SavedVolume, ...]:
        """Return the copies, with their times counted from ``origin_s``."""
        return tuple(evolve(each, time_s=each.time_s - origin_s) for each in self._saved)
