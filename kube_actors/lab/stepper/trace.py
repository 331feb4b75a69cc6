"""Traces: a protocol or model with a list of steps, saved as a file or as a pytest module."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from attrs import Factory, field, frozen

from kube_actors.consensus import LabError
from kube_actors.lab.stepper.stored_mutants import RENAMED_MUTANTS
from kube_actors.lab.untimed import Subject
from kube_actors.serialization import (
    Document,
    InputError,
    StrictConverter,
    output_kinds,
    read_document,
    write_output,
)

VERSION: Final = 3
"""The newest version of the trace format, which is written only if timeouts advance the clocks.

In version 1, a node's message to itself survives its crash.
"""
_CONVERTER: Final = StrictConverter(camel=True, omit_defaults=True)


@frozen(kw_only=True)
class _File:
    version: int
    protocol: str
    nodes: int
    options: Mapping[str, bool | int | float | str] = Factory(dict)
    mutant: str = ""
    slow_disks: bool = False
    recorded: bool = False
    steps: tuple[str, ...]


@frozen
class Trace:
    """A replayable sequence of steps from the initial state of a protocol or model."""

    subject: Subject
    steps: tuple[str, ...] = ()
    _document: Document | None = field(default=None, eq=False, repr=False)

    @classmethod
    def read(cls, path: str | Path) -> "Trace":
        """Read a trace from a JSON or YAML file; none of its code is run. Raises LabError."""
        try:
            document = read_document(Path(path))
            if not isinstance(document.value, dict) or "version" not in document.value:
                raise document.error("expected a trace, with version, protocol, nodes and steps")
            version = document.value["version"]
            if isinstance(version, int) and not 1 <= version <= VERSION:
                raise document.error(
                    f"this release reads only versions 1 to {VERSION}, not {version}", "version"
                )
            file = document.convert(lambda value: _CONVERTER.read(_File, value))
        except InputError as error:
            raise LabError(str(error)) from error
        mutant = RENAMED_MUTANTS.get(file.mutant, file.mutant)
        settings = (dict(file.options), mutant, file.slow_disks, file.recorded)
        subject = Subject(
            file.protocol,
            file.nodes,
            *settings,
            has_local_messages=file.version > 1,
            is_timed=file.version > 2 and not file.recorded,
        )
        return cls(subject, file.steps, document)

    def error(self, index: int, problem: str) -> LabError:
        """Create an error about a step, with the trace's file and line if known.

        ``index`` counts from 0, but the message numbers the steps from 1.
        """
        problem = f"step {index + 1} ({self.steps[index][:60]}): {problem}"
        return LabError(
            self._document.error(problem, "steps", index) if self._document else problem
        )

    def to_text(self) -> str:
        """Return the contents of the trace's file, which is JSON."""
        subject = self.subject
        file = _File(
            version=VERSION if subject.is_timed else 2 if subject.has_local_messages else 1,
            protocol=subject.name,
            nodes=subject.nodes,
            options=dict(subject.options),
            mutant=subject.mutant,
            slow_disks=subject.slow_disks,
            recorded=subject.recorded,
            steps=self.steps,
        )
        return json.dumps(_CONVERTER.write(file), indent=2) + "\n"

    def write(self, path: str | Path) -> None:
        """Write the trace to a file. Raises LabError."""
        try:
            write_output(path, self.to_text(), output_kinds.LAB_TRACE)
        except OSError as error:
            raise LabError(f"{path}: cannot write the trace: {error.strerror}") from error

    def to_test(self) -> str:
        """Return the source of a pytest module that replays the trace and fails at a violation."""
        subject = self.subject
        settings: dict[str, Any] = {"nodes": subject.nodes, "options": dict(subject.options)}
        settings |= {name: getattr(subject, name) for name in ("mutant", "slow_disks", "recorded")}
        arguments = "".join(f", {name}={value!r}" for name, value in settings.items() if value)
        lines = [
            '"""Steps saved from the stepper."""',
            "",
            "from kube_actors.lab import Stepper",
            "",
            "",
            "def test_the_steps_violate_nothing() -> None:",
            f"    group = Stepper({subject.name!r}{arguments})",
            *(f"    group.step({step!r})" for step in self.steps),
            "    group.check()",
        ]
        return "\n".join(lines) + "\n"
