"""Chooses which unsynced changes survive a power cut: at random, or as a named class of states.

The FUSE server imports this module, and has only the standard library.
"""

from collections.abc import Collection
from copy import copy
from random import Random
from typing import Final

from kube_actors.simulation.files.dirty_file import PAGE_BYTES, SECTOR_BYTES, DirtyFile, Fate, Write

SURVIVORS: Final = ("random", "none", "names", "latest", "data", "torn", "zeros", "hole", "all")
"""The names for what survives of a volume's unsynced changes:

- random: a part, but never all changes of names, nor all changes of a file.
- none: nothing.
- names: changes of names and truncations, but no written data.
- latest: the same, and the pages of the volume's latest write.
- data: writes and truncations, but no changes of names.
- torn: all but the last sectors of the latest write.
- zeros: all but appended data, which reads as zeros.
- hole: all but one page of the file that was written last. Its last dirty page survives.
- all: everything, as when only the program crashes.

What a failed sync has dropped never survives.
"""


class Survivors:
    """Decides one power cut of a volume with the dirty ``files``; ``name`` is in ``SURVIVORS``."""

    def __init__(self, name: str, random: Random, files: Collection[DirtyFile]) -> None:
        if name not in SURVIVORS:
            raise ValueError(f"survivors must be one of {', '.join(SURVIVORS)}, not {name!r}")
        self._name, self._random, self._last_file = name, random, _written_last(files)

    def names(self, count: int) -> int:
        """Return how many of ``count`` changes of names survive, oldest first."""
        if self._name == "random":
            return self._few(count)
        return 0 if self._name in ("none", "data") else count

    def fate(self, file: DirtyFile) -> Fate:
        """Return what survives of a file's writes."""
        count, latest = len(file.writes), file.latest if file is self._last_file else None
        match self._name:
            case "random":
                return self._random_fate(file)
            case "none":
                return Fate(0)
            case "latest" if latest:
                stale = dict.fromkeys(file.pages.difference(latest.pages), 0)
                sizes = (write.size for write in file.writes[file.truncated :])
                return Fate(count, stale, next((s for s in sizes if s >= latest.end), None))
            case "names" | "latest":
                return Fate(file.truncated, dict.fromkeys(file.pages, 0))
            case "torn" if latest and _can_tear(file):
                return Fate(count - 1, tear=self._tear(latest))
            case "zeros" if file.append_start is not None:
                first = file.append_start // PAGE_BYTES
                return Fate(count, {page: file.truncated for page in file.pages if page >= first})
            case "hole" if latest and len(file.pages) > 1:
                return Fate(count, {self._random.choice(sorted(file.pages)[:-1]): 0})
        return Fate(count)

    def _few(self, count: int) -> int:
        # The last change never survives, because the runs of a real program are too slow to waste.
        return self._random.choice((0, self._random.randrange(count))) if count else 0

    def _random_fate(self, file: DirtyFile) -> Fate:
        random, count = self._random, len(file.writes)
        if file.truncated < count and random.random() < 1 / 3:
            page = random.choice(random.choice(file.writes[file.truncated :]).pages)
            return Fate(count, _stale_pages(file.pages, count, random) | {page: 0})
        kept = self._few(count)
        tears = kept < count and random.random() < 0.5
        return Fate(kept, tear=self._tear(file.writes[kept]) if tears else None)

    def _tear(self, write: Write) -> tuple[int, int] | None:
        """Choose where a write is torn. The size advances by pages, and the data by sectors."""
        ends = _boundaries(write, SECTOR_BYTES)
        if write.end > write.size:
            ends = _boundaries(write, PAGE_BYTES) or ends
        if not ends:
            return None
        end = self._random.choice(ends)
        return end, max(write.size, min(write.end, end + -end % PAGE_BYTES))


class PythonPodSurvivors:
    """Decides a power cut for Python pods, whose runs are cheap: sometimes everything survives.

    Stored schedules depend on the numbers that it draws from ``random``, so stale pages are drawn
    from a copy, and only add to the loss.
    """

    def __init__(self, random: Random) -> None:
        self._random = random

    def names(self, count: int) -> int:
        """Return how many of ``count`` changes survive, oldest first."""
        some = self._random.randrange(count) if count else 0
        return self._random.choice((0, some, some, count))

    def fate(self, file: DirtyFile) -> Fate:
        """Return what survives of a file's writes."""
        kept, tear = self.names(len(file.writes)), None
        for write in file.writes[kept : kept + 1]:
            if write.length and self._random.random() < 0.5:
                end = write.offset + self._random.randrange(write.length)
                if end < write.offset + len(write.old):  # A disk overwrites whole sectors.
                    end = max(write.offset, end - end % SECTOR_BYTES)
                tear = end, max(write.size, end)
        if len(file.pages) > 1 and (random := Random(copy(self._random).random())).random() < 0.5:
            return Fate(kept, _stale_pages(file.pages, kept + 1, random), tear=tear)
        return Fate(kept, tear=tear)


def distinct_survivors(
    files: Collection[DirtyFile], *, has_names: bool, has_old_file: bool
) -> tuple[str, ...]:
    """Return the names in ``SURVIVORS``, except "random", that leave different states.

    Args:
        files: The volume's dirty files.
        has_names: Whether changes of names are unsynced.
        has_old_file: Whether a dirty file would still exist without those changes.
    """
    has_metadata = has_names or any(file.truncated for file in files)
    differs = {"none": has_metadata, "data": has_names and has_old_file, "all": True}
    if (last := _written_last(files)) and (latest := last.latest):
        has_other_file = any(file.latest and file is not last for file in files)
        has_other_page = len(last.pages) > len(latest.pages)
        has_other_size = last.append_start is not None and latest.end < latest.size
        differs |= {
            "none": True,
            "names": has_metadata,
            "latest": has_other_file or has_other_page or has_other_size,
            "torn": _can_tear(last),
            "zeros": any(file.append_start is not None for file in files),
            "hole": len(last.pages) > 2
            or (len(last.pages) == 2 and (has_other_file or min(last.pages) in latest.pages)),
        }
    return tuple(name for name in SURVIVORS if differs.get(name))


def _written_last(files: Collection[DirtyFile]) -> DirtyFile | None:
    return max(files, key=lambda file: file.latest.number if file.latest else -1, default=None)


def _boundaries(write: Write, unit: int) -> range:
    return range(write.offset - write.offset % unit + unit, write.end, unit)


def _can_tear(file: DirtyFile) -> bool:
    return bool(_boundaries(file.writes[-1], SECTOR_BYTES))


def _stale_pages(pages: Collection[int], count: int, random: Random) -> dict[int, int]:
    """Choose about half of ``pages``, each with a number of writes below ``count``."""
    stale = (page for page in sorted(pages) if random.random() < 0.5)
    return {page: random.choice((0, random.randrange(count))) for page in stale}
