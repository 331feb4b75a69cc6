"""Stores the run cache: a directory for each hash of test inputs, with its runs and progress."""

import hashlib
import json
import os
import re
import zlib
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

from kube_actors.campaign.redaction import current_redactor
from kube_actors.operators.plan import OperatorTest, current_id
from kube_actors.operators.record.record import OperatorRecord
from kube_actors.operators.run_cache.encoding import decode, encode
from kube_actors.operators.run_cache.fingerprint import UnknownInputs, fingerprint
from kube_actors.serialization import make_private_directory, read_bytes, remove_tree, write_private

_TESTS_MAX = 16
_DIRECTORY = re.compile(r"inputs-[0-9a-f]{32}")
_PROGRESS = "progress"


def default_cache() -> Path:
    """Return the directory in which the ``kube-actors`` command caches runs."""
    home = os.environ.get("XDG_CACHE_HOME", "")
    home = home if os.path.isabs(home) else os.path.expanduser("~/.cache")
    return Path(home, "kube-actors", "operator-tests")


class Cache:
    """The saved runs and progress of one test; without a ``directory`` it keeps nothing.

    Attributes:
        reused: The number of fault-free runs that were read from the cache.
    """

    def __init__(self, directory: Path | None = None, problem: str = "") -> None:
        self._directory = directory
        self._problem = problem
        self.reused = 0
        self._slot_uses: Counter[str] = Counter()
        self._earlier_progress: dict[str, int] = {}
        with suppress(AttributeError, TypeError, ValueError):
            self._earlier_progress = {run: int(turn) for run, turn in self._read(_PROGRESS).items()}
        self._new_progress: dict[str, int] = {}
        self._current_id = cache(current_id)

    @classmethod
    def open(
        cls, root: str | Path | None, test: OperatorTest, outputs: Iterable[Path] = ()
    ) -> "Cache":
        """Open the cache directory for a test's current inputs; evict the least recently used."""
        if root is None:
            return cls()
        try:
            directory = Path(root, f"inputs-{fingerprint(test, [Path(root), *outputs])}")
            make_private_directory(directory)
            os.utime(directory)
            known = [path for path in Path(root).iterdir() if _DIRECTORY.fullmatch(path.name)]
            for path in sorted(known, key=os.path.getmtime)[:-_TESTS_MAX]:
                remove_tree(path)
        except (UnknownInputs, OSError) as error:
            return cls(problem=f"the cache is not used: {error}")
        return cls(directory)

    def slot(self, *settings: object) -> str:
        """Return the cache key for the next fault-free run with these ``settings``.

        Each call with the same settings returns a further key, so that repeated runs are stored
        separately.
        """
        name = hashlib.sha256(ascii(settings).encode()).hexdigest()[:32]
        self._slot_uses[name] += 1
        return f"{name}-{self._slot_uses[name]}"

    def load(self, slot: str) -> OperatorRecord | None:
        """Return the run that was saved under a cache key, if any."""
        record = self._read(slot)
        if not isinstance(record, OperatorRecord):
            return None
        # The fingerprint lacks the images that only the operator names.
        if any(self._current_id(name) != used for name, used in (record.images or {}).items()):
            return None
        self.reused += 1
        return record

    def save(self, slot: str, value: object) -> None:
        """Write an entry to the cache, unless it holds a Secret's value. Errors are ignored."""
        if self._directory:
            with suppress(OSError, TypeError):
                text = json.dumps(encode(value))
                # A redacted record would differ from the new runs that it is compared with.
                if current_redactor().text(text) == text:
                    make_private_directory(self._directory)
                    write_private(self._directory / slot, zlib.compress(text.encode(), 1))

    def clear(self) -> None:
        """Delete this test's cache entries, since the operator now behaves differently."""
        if self._directory:
            remove_tree(self._directory)
            if self._directory.exists():  # Stale entries remain, and must not be read.
                self._directory = None
        self._slot_uses = Counter()
        self._earlier_progress = {}
        self.reused = 0

    def turn(self, run: str) -> int:
        """Return how often earlier searches made the named run; -1 if it revealed a finding."""
        return self._earlier_progress.get(run, 0)

    def add(self, run: str, *, revealed: bool) -> None:
        """Save in the cache that a run was made, and whether it ``revealed`` a finding."""
        self._new_progress[run] = -1 if revealed else max(self.turn(run), 0) + 1
        self.save(_PROGRESS, self._earlier_progress | self._new_progress)

    @property
    def notes(self) -> list[str]:
        """The lines that tell the user what the cache has contributed."""
        notes = [self._problem] if self._problem else []
        if self.reused:
            notes.append(f"fault-free runs from the cache: {self.reused}, confirmed by one new run")
        if others := len(self._earlier_progress.keys() - self._new_progress.keys()):
            notes.append(f"further runs that earlier commands made with the same inputs: {others}")
        return notes

    def _read(self, slot: str) -> Any:
        if self._directory:
            with suppress(OSError, ValueError, KeyError, TypeError, AttributeError, zlib.error):
                data = zlib.decompress(read_bytes(self._directory / slot))
                return json.loads(data, object_hook=decode)
        return None
