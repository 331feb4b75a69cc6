"""The commands that ``chaos run`` prints for its user to type, and the files that they need."""

import io
import shlex
import sys
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from tempfile import mkdtemp
from typing import TYPE_CHECKING, Any, Final

import click

from kube_actors.campaign import NextCommand
from kube_actors.cli.campaign_options import CampaignOptions
from kube_actors.cli.chaos_plan import plan_words
from kube_actors.cli.parameters import InputPath, is_given

if TYPE_CHECKING:
    from kube_actors.chaos import Result
    from kube_actors.chaos.report import Outcome
    from kube_actors.faults import Schedule

_PROGRAM: Final = ("kube-actors", "chaos", "run")
_LIMIT_FLAGS: Final = ("--always", "--max-outage", "--max-errors", "--max-drain")
_NARROWING: Final = ("schedule", "fault", "sweep_only")
_PIPED_CHARACTERS_MAX: Final = 200
"""A longer schedule would fill the screen, so a replay command reads it from a file."""
_OUTAGE_LIMITS_S: Final = (30, 10, 1, 0)
_ANY_FAULT_OUTAGE_S: Final = 60.0
"""An outage limit for all kinds of fault: longer than the cluster takes to notice a dead node."""
_MORE_RUNS: Final = 10


class Commands:
    """Writes commands that run as printed.

    A pipe cannot be read again, so such input is copied to a private temporary directory. ``close``
    removes that directory, unless a command needs it.

    Attributes:
        replays: The command that repeats each failed run, by the run's name.
    """

    def __init__(self, campaign: CampaignOptions, options: dict[str, Any]) -> None:
        self._campaign, self._options = campaign, options
        self.replays: dict[str, str] = {}
        self._directory: Path | None = None
        self._copies: dict[Path, Path] = {}
        self._needed: set[Path] = set()

    def close(self) -> None:
        """Remove the temporary files that no command needs."""
        for copy in set(self._copies.values()) - self._needed:
            copy.unlink(missing_ok=True)
        if self._directory and not self._needed:
            self._directory.rmdir()

    def copy_piped_input(self) -> None:
        """Read each input that is a stream, so that it can be read again. Raises InputError."""
        from kube_actors.serialization import STDIN, is_stream, read_bytes, write_private

        def readable(path: Path) -> Path:
            if path not in self._copies and (path == STDIN or is_stream(path)):
                content = read_bytes(path)
                self._copies[path] = self._temporary(f"input-{len(self._copies) + 1}")
                write_private(self._copies[path], content)
                if path == STDIN:  # Messages keep its name, and relative paths their meaning.
                    sys.stdin = io.TextIOWrapper(io.BytesIO(content), encoding="utf-8")
            return path if path == STDIN else self._copies.get(path, path)

        for parameter in click.get_current_context().command.params:
            name = str(parameter.name)
            if isinstance(parameter.type, InputPath) and (given := self._options[name]):
                is_many = isinstance(given, tuple)
                self._options[name] = tuple(map(readable, given)) if is_many else readable(given)

    def with_given_paths(self, message: str) -> str:
        """Name the streams that the user gave, where a message names their copies."""
        for given, copy in self._copies.items():
            message = message.replace(str(copy), str(given))
        return message

    def notes(self) -> list[str]:
        """Say where piped input was kept, since it may have secrets."""
        return [
            f"note: the input from {given} is kept in {copy}, for the commands printed here"
            for given, copy in self._copies.items()
            if copy in self._needed
        ]

    def replay(self, result: "Result", number: int, schedule: "Schedule") -> str:
        """Return and keep the command that repeats the failure of the run with this ``number``."""
        from kube_actors.serialization import output_kinds, write_attachment

        # The limits did not apply to such a run, and would fail its replay for another reason.
        is_series = schedule is result.record.series
        is_of_limit = result.violation is None or result.violation.invariant.startswith("max-")
        unused = (
            _LIMIT_FLAGS if result.record.is_preparation or (is_series and not is_of_limit) else ()
        )
        words = [*plan_words(self._options, unused), "--seed", str(result.seed)]
        if path_of_ids := self._campaign.accepted_path:
            words += ["--accepted", path_of_ids]
        words += ["--no-shrink", "--no-remedies", "--schedule"]
        text, report = schedule.to_text(), self._campaign.report
        line = text.replace("\n", "")
        is_short = self._campaign.json or len(line) <= _PIPED_CHARACTERS_MAX
        if report is None and is_short and "\\" not in line:  # Some shells' echo expands escapes.
            command = f"echo {shlex.quote(line)} | {self._command([*words, '-'])}"
        else:
            stem = f"sweep-{number}" if result.group else f"seed-{result.seed}"
            name = f"{stem}-series.json" if is_series else f"{stem}.json"
            path = report / name if report else self._temporary(name)
            path = write_attachment(path, text, output_kinds.SCHEDULE)
            if report is None:
                self._needed.add(path)
            command = self._command([*words, str(path)])
        self.replays[result.name] = command
        return command

    def check_history(self, result: "Result", number: int) -> str:
        """Save a history that is not valid, and return the command that checks it; else ""."""
        from kube_actors.chaos.report import save_history
        from kube_actors.workloads import WORKLOADS, model_of

        audit, report = result.verdict.history, self._campaign.report
        if audit is None or not (audit.anomaly or audit.doubt):
            return ""
        directory = report or self._temporary("")
        path = directory / save_history(result, number, directory)
        if report is None:
            self._needed.add(path)
        model = model_of(WORKLOADS[audit.model]) if audit.model in WORKLOADS else audit.model
        return shlex.join(["kube-actors", "sim", "check", str(path), "--model", model])

    def suggestion(self, outcome: "Outcome") -> NextCommand | None:
        """Return this command with a useful option, unless a failure is to be replayed first."""
        from kube_actors import chaos

        results, rows = outcome.results, outcome.table()
        if self._campaign.interrupted or not results or any(run.violation for run in results):
            return None
        if outcome.untested or any(run.verdict.untested for run in results):
            return None  # The verdict says what to change.
        ranked = sorted(rows, key=lambda row: row.weakness.is_single_replica)
        values: list[str] = []
        for row in ranked:
            # An untried second replica may be wrong, as it is for a database.
            is_promising = row.helps or (row.helps is None and not row.weakness.is_single_replica)
            values += row.weakness.remedy.values if is_promising else ()
        if values:
            settings = [word for value in dict.fromkeys(values) for word in ("--set", value)]
            return NextCommand("test again with the suggested fix", self._again(settings))
        outage_s = next((row.weakness.outage_s for row in ranked if row.weakness.outage_s), 0)
        if outage_s and self._options["max_outage"] is None:
            limit_s = next(limit_s for limit_s in _OUTAGE_LIMITS_S if limit_s < outage_s)
            return NextCommand(
                "set a limit, so that such an outage fails the test",
                self._again(["--max-outage", f"{limit_s}s"]),
            )
        if self._campaign.report is None and not chaos.headline(results, rows)[1]:
            return NextCommand("see timelines and logs", self._again(["--report", "chaos-report"]))
        if any(map(is_given, _NARROWING)):
            return self._all_faults()
        first = max(result.seed for result in results) + 1
        more = ["--seed", str(first), "--runs", str(_MORE_RUNS), "--no-sweep"]
        replaced = ("seed", "seeds", "runs", "sweep")
        return NextCommand("try more combinations of faults", self._again(more, replaced))

    def _all_faults(self) -> NextCommand:
        """Return the test with all faults, and without limits that suit only the chosen faults.

        Requests to a dead node fail whatever the manifests say, so only long outages are limited.
        """
        purpose, outage_s = "repeat the test with all kinds of fault", self._options["max_outage"]
        is_lenient = outage_s is None or outage_s >= _ANY_FAULT_OUTAGE_S
        if is_lenient and self._options["max_errors"] is None:
            return NextCommand(purpose, self._again([], _NARROWING))
        limit = ["--max-outage", f"{max(outage_s or 0, _ANY_FAULT_OUTAGE_S):g}s"]
        return NextCommand(
            f"{purpose}, and a limit that allows for a dead node",
            self._again(limit, (*_NARROWING, "max_errors", "max_outage")),
        )

    def damage_disks(self, results: "Sequence[Result]") -> str:
        """If real pods' data passed without disk faults, return the command that tries them."""
        from kube_actors.chaos.plan import CORRUPTION, DAMAGING

        faults = {hit.fault.name for run in results for hit in run.record.hits}
        if self._campaign.interrupted or faults & DAMAGING or any(r.violation for r in results):
            return ""
        checked = [run for run in results if run.verdict.writes or run.verdict.history]
        if not any(
            CORRUPTION in r.record.real_pod_faults and r.application.provisioners for r in checked
        ):
            return ""
        # A single pod cannot keep a limit on a damaged disk, and there will be no drain.
        limits = [flag.removeprefix("--").replace("-", "_") for flag in _LIMIT_FLAGS]
        replaced = (*_NARROWING, *limits, "seeds", "runs", "sweep")
        return self._again(["--fault", "disk", "--sweep-only"], replaced)

    def _again(self, more: Sequence[str], without: Collection[str] = ()) -> str:
        """Return the current command with ``more`` words, and ``without`` some parameters."""
        return self._command([*self._given_words(without), *more])

    def _given_words(self, without: Collection[str]) -> Iterator[str]:
        context = click.get_current_context()
        values = context.params | self._options
        for parameter in context.command.params:
            name = str(parameter.name)
            if name in (*without, "update_accepted") or not is_given(name):
                continue
            flag, given = parameter.opts[0], values[name]
            if isinstance(given, bool):
                yield flag if given else parameter.secondary_opts[0]
                continue
            for value in given if isinstance(given, tuple) else [given]:
                yield flag
                yield str(value).removesuffix(".0") if isinstance(value, float) else str(value)

    def _command(self, words: Sequence[str]) -> str:
        """Join the words, with a lasting copy in place of each stream."""
        from kube_actors.campaign.redaction import current_redactor

        copies = {str(given): copy for given, copy in self._copies.items()}
        copies |= {str(copy): copy for copy in self._copies.values()}
        self._needed |= {copies[word] for word in words if word in copies}
        words = [*_PROGRAM, *(str(copies.get(word, word)) for word in words)]
        return current_redactor().command(words)

    def _temporary(self, name: str) -> Path:
        if self._directory is None:
            self._directory = Path(mkdtemp(prefix="kube-actors-replay-"))
        return self._directory / name
