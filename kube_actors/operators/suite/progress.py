"""Saves how far a suite's search has got, so that the same command continues the search.

The file is a cache: it only orders runs, and is ignored if it cannot be read.
"""

import hashlib
import json
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from kube_actors.campaign.redaction import current_redactor
from kube_actors.operators.suite.kinds import Kind
from kube_actors.operators.suite.points import Candidate, Promise
from kube_actors.operators.suite.record import ERROR, Point, parse_point
from kube_actors.operators.suite.schedule import Profile
from kube_actors.serialization import make_private_directory, read_bytes, write_private

_SOURCES: Final = (".go", ".py", ".sh", ".rs", ".java", ".js", ".ts", ".yaml", ".yml", ".mod")
_FILES_MAX: Final = 16
Suspect = tuple[str, Point | None]


def _digest(value: object) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()[:32]


def _source_stamps() -> Iterator[tuple[str, int, int]]:
    """Yield the path, size and modification time of each source file in the project."""
    for folder, folders, names in os.walk("."):
        is_environment = "pyvenv.cfg" in names and folder != "."
        kept = (name for name in folders if name[0] != "." and name != "node_modules")
        folders[:] = [] if is_environment else sorted(kept)
        for name in sorted(names):
            if name.endswith(_SOURCES):
                with suppress(OSError):
                    status = os.stat(path := os.path.join(folder, name))
                    yield path, status.st_size, status.st_mtime_ns


class Progress:
    """The progress of the search with these ``settings`` in the working directory.

    Attributes:
        profiles: What earlier commands have tried, unless a source file has changed since.
        senders: As in ``Schedule``. They outlast changes of the source.
        suspects: The tests and points of earlier findings, which are tried first. A finding without
            a point needs no fault.
    """

    def __init__(self, cache: Path | None, settings: object) -> None:
        self._path = cache and cache / f"suite-{_digest((os.getcwd(), settings))}.json"
        self._sources = _digest(list(_source_stamps())) if cache else ""
        self.profiles: dict[str, Profile] = {}
        self.senders: dict[Kind, bool | None] = {}
        self.suspects: list[Suspect] = []
        if not self._path:
            return
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError):
            saved = json.loads(read_bytes(self._path))
            self.suspects = [
                (str(name), parse_point(text) if text else None) for name, text in saved["suspects"]
            ]
            self.senders = {
                parse_point(text).kind: is_operators and bool(is_operators)
                for text, is_operators in saved["senders"].items()
            }
            if saved["sources"] == self._sources:
                self.profiles = {name: _profile(each) for name, each in saved["tests"].items()}

    def save(self) -> None:
        """Write the progress, and remove that of the oldest searches. Errors are ignored."""
        if not self._path:
            return
        redact = current_redactor().text  # The name of a test may be the user's command.
        saved = {
            "sources": self._sources,
            "suspects": [(redact(name), str(point or "")) for name, point in self.suspects],
            "senders": {str(Point(ERROR, kind, 1)): value for kind, value in self.senders.items()},
            "tests": {redact(name): _data(profile) for name, profile in self.profiles.items()},
        }
        with suppress(OSError):
            make_private_directory(self._path.parent)
            write_private(self._path, json.dumps(saved).encode())
            files = sorted(self._path.parent.glob("suite-*.json"), key=os.path.getmtime)
            for path in files[:-_FILES_MAX]:
                path.unlink()


def _data(profile: Profile) -> list[object]:
    candidates = [(str(point), *rating) for point, *rating in profile.candidates]
    own = [str(Point(ERROR, kind, nth)) for kind, nth in profile.own]
    return [profile.cost_s, profile.has_kubeconfig, candidates, [*map(str, profile.tried)], own]


def _profile(data: Any) -> Profile:
    cost_s, has_kubeconfig, rated, tried, own = data
    candidates = [
        Candidate(parse_point(text), Promise(promise), bool(is_repaired), str(variant))
        for text, promise, is_repaired, variant in rated
    ]
    own_calls = {(point.kind, point.nth) for point in map(parse_point, own)}
    return Profile(float(cost_s), has_kubeconfig, candidates, {*map(parse_point, tried)}, own_calls)
