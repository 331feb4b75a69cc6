"""The output of ``kube-actors test``: its progress, its verdict, and commands that replay a run."""

import math
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from attrs import evolve
from click.core import ParameterSource

from kube_actors.cli.campaign_options import CampaignOptions
from kube_actors.cli.operators.error_report import OUTDATED_REPORT
from kube_actors.cli.operators.stand_ins import suggest_stand_ins
from kube_actors.cli.output import echo, echo_report, show_progress
from kube_actors.cli.progress import ProgressBar

if TYPE_CHECKING:
    from kube_actors.campaign import CampaignVerdict, NextCommand
    from kube_actors.operators import Diagnosis, Trigger, Verdict

_NOT_REPLAYED = {"seeds", "seed", "explore", "place", "inject", "budget", "findings", "report"}
_NOT_REPLAYED |= {"scenarios", "time", "runs", "json", "accepted", "update_accepted", "shard"}


class SearchOutput:
    """Prints the progress and the result of the bug search that ``kube-actors test`` runs.

    ``verdict`` holds the result so far, so that it can be printed even after an interrupt.
    """

    def __init__(self, context: click.Context, campaign: CampaignOptions) -> None:
        self.verdict: Verdict | None = None
        self._context, self._options = context, dict(context.params)
        self._bar: ProgressBar | None = None
        # With an example, the limit counts from the end of the build, and bounds the planned runs.
        self._deadline_s = math.inf if self._options["example"] else campaign.deadline_s
        self._accepted_ids = campaign.accepted
        self._announced = 0
        show_progress("running without faults", err=True)

    def update_progress(self, verdict: "Verdict", planned: int) -> None:
        """Record the test's result so far, and update the progress bar.

        ``planned`` is the total number of runs. The time estimate ignores the fault-free runs.
        """
        self.verdict = verdict
        self._announce(verdict)
        if not (planned or self._bar):
            return
        self._bar = self._bar or ProgressBar(
            planned, "runs", may_stop_early=True, deadline_s=self._deadline_s
        )
        self._bar.total = planned
        self._bar.update(verdict.runs, f"{len(verdict.findings)} found")

    def _announce(self, verdict: "Verdict") -> None:
        """Print the findings that are new since the last call, unless they are accepted."""
        from kube_actors.operators import is_accepted

        for finding in verdict.findings[self._announced :]:
            if not is_accepted(finding, self._accepted_ids):
                show_progress("", err=True)
                echo(f"found {finding.invariant}: {finding.text}", err=True)
        self._announced = len(verdict.findings)

    def finish(self, campaign: CampaignOptions, error: str = "") -> int:
        """Print the findings and the verdict, write the reports, and return the exit code.

        ``error`` is the error that ended the search, if any.
        """
        from kube_actors.campaign import CampaignVerdict
        from kube_actors.campaign.report import closing
        from kube_actors.operators.report import notes

        show_progress("", err=True)
        if self.verdict is None:
            return CampaignVerdict("", ending=campaign.ending, error=error).exit_code
        verdict = evolve(
            self.verdict,
            findings=list(map(self._with_commands, self.verdict.findings)),
            undecided=list(map(self._with_commands, self.verdict.undecided)),
            accepted=list(map(self._with_commands, self.verdict.accepted)),
        )
        shared = evolve(
            verdict.for_campaign(campaign.ending),
            error=error,
            suggestion=self._next_command(verdict),
        )
        learned = notes.learned_fields(verdict.mask)
        injected, *_ = verdict.evidence.lines()
        echo(injected, *verdict.advice)
        if (test := verdict.test) and not (error or campaign.interrupted):
            has_stand_ins = bool(test.stand_ins or test.images)
            suggest_stand_ins(verdict.fault_free, has_stand_ins=has_stand_ins)
        echo_report("".join(f"\n{detail}" for detail in verdict.details))
        files: list[str] = []
        try:
            files += self._write_files(verdict, shared, campaign.report)
        except OSError as write_error:
            shared = evolve(shared, error=str(write_error))
            raise
        finally:  # The verdict is shown even if the report cannot be written.
            campaign.finish(shared, runs=verdict.runs, learned=learned)
            echo("", closing.verdict_line(shared), *closing.last_lines(shared, files))
        return shared.exit_code

    def _write_files(
        self, verdict: "Verdict", shared: "CampaignVerdict", report: Path | None
    ) -> Iterator[str]:
        """Write the report and the pytest tests of the findings; yield a line for each file."""
        from kube_actors import operators
        from kube_actors.cli.operators.regression_file import write_regression_tests
        from kube_actors.operators.report import write_files

        if report:
            title = operators.operator_name(verdict.test) if verdict.test else "operator"
            page = write_files(verdict, shared, report, title)
            if not shared.passed:
                self._context.meta[OUTDATED_REPORT] = None
            yield f"report: {page}"
        if verdict.test and (tests := operators.regression_tests(verdict.test, verdict.findings)):
            try:
                path = write_regression_tests(tests, report, operators.default_cache())
            except OSError as error:
                yield f"pytest tests: not written ({error}); --report DIRECTORY writes them there"
            else:
                yield f"pytest tests: {path}"

    def _next_command(self, verdict: "Verdict") -> "NextCommand | None":
        """Return the command that a user most likely wants after this verdict."""
        from kube_actors.campaign import NextCommand

        if verdict.findings:
            commands = " && ".join(self._checks_of_fix(verdict.findings[0]))
            return NextCommand("after a fix, repeat finding 1", commands)
        if verdict.untested:  # Its lines name the remedy.
            return None
        search = [*([] if self._options["example"] else ["--explore"]), *self._accepted()]
        if verdict.is_exhaustive:
            command = self._command_with(*search, "--report", "out")
            return NextCommand("keep this search in CI", command)
        return NextCommand("search further", self._command_with(*search, "--time", "30m"))

    def _checks_of_fix(self, finding: "Diagnosis") -> Iterator[str]:
        """Yield commands that find a bug again after an edit has moved its injection point.

        An added request shifts both ``--point`` and the ``nth`` of ``--inject``, so the finding's
        faults are tried at all points. The run itself comes first unless that search includes it.
        """
        if not (points := finding.faults or finding.revealed_by):
            yield finding.replay
            return
        scenario = ["--scenario", finding.scenario] if finding.scenario else []
        seed = 0 if scenario else finding.record.seed
        if seed or len(points) > 1 or self._options["inject"]:
            run = ["--seed", str(seed)] if seed else scenario
            injected = (word for point in points for word in ("--inject", str(point)))
            yield self._command_with(*run, *injected, *self._accepted())
        faults = ",".join(dict.fromkeys(point.fault for point in points))
        search = [*(scenario or ["--explore"]), "--fault", faults, *self._accepted()]
        yield self._command_with(*search)

    def _accepted(self) -> list[str]:
        return ["--accepted", str(path)] if (path := self._options["accepted"]) else []

    def _with_commands(self, finding: "Diagnosis") -> "Diagnosis":
        also = (each._replace(replay=self._command(each)) for each in finding.also)
        return evolve(finding, replay=self._command(finding), also=tuple(also))

    def _command(self, run: "Diagnosis | Trigger") -> str:
        words = run.replay.split() or ["--runs", "0"]
        if run.scenario:
            words = ["--scenario", run.scenario, *words]
        elif run.faults and (not self._options["python"] or self._options["runtime"]):
            # In real time the points may be numbered differently in the next fault-free run.
            words = [word for each in run.faults for word in ("--inject", str(each))]
        return self._command_with(*words)

    def _command_with(self, *words: str) -> str:
        """Return the user's command, with ``words`` in place of the options that select runs."""
        from kube_actors.campaign.redaction import current_redactor

        arguments = self._options["arguments"][self._options["python"] == "-m" :]
        rest = ["--", *arguments] if arguments else []
        own = given_words(self._context, self._options, words)
        return current_redactor().command(["kube-actors", "test", *own, *words, *rest])


def given_words(
    context: click.Context,
    options: Mapping[str, Any],
    replaced: Collection[str],
    kept: Collection[str] = (),
) -> Iterator[str]:
    """Yield the user's options, except the ``replaced`` ones and those that select runs.

    ``kept`` names options that select runs and stay all the same.
    """
    for option in context.command.params:
        if option.opts[0] in replaced:
            continue
        name = option.name or ""
        given = context.get_parameter_source(name) is ParameterSource.COMMANDLINE
        if given and isinstance(option, click.Option) and name not in _NOT_REPLAYED - {*kept}:
            for value in options[name] if option.multiple else [options[name]]:
                if option.is_flag:
                    yield option.opts[0] if value else option.secondary_opts[0]
                elif (name, value) == ("python", "-m"):
                    # click reads the module's name as the first of the operator's arguments.
                    yield from (option.opts[0], value, *options["arguments"][:1])
                elif str(value).startswith("-") and name != "python":
                    yield f"{option.opts[0]}={value}"
                else:
                    yield from (
                        option.opts[0],
                        f"{value:g}" if isinstance(value, float) else str(value),
                    )
