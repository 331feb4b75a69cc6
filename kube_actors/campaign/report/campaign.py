"""The HTML report of a simulation over many seeds: a grid of runs, with links to failed runs."""

import json
from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Final

from attrs import frozen

from kube_actors.campaign.report.page import Block, Grid, Report, Section, Table, Text
from kube_actors.campaign.verdict import CampaignVerdict
from kube_actors.serialization import StrictConverter

_RESULTS: Final = StrictConverter()


@frozen
class SeedResult:
    """The result of simulating one seed. ``property`` names the violated invariant, or is empty.

    ``href`` is the page of the run, relative to the page that lists all seeds; empty if no page was
    written.
    """

    scenario: str
    seed: int
    property: str = ""
    text: str = ""
    steps: int = 0
    simulated_s: float = 0.0
    href: str = ""
    command: str = ""


def to_json(
    runs: Mapping[str, int],
    results: Sequence[SeedResult],
    events: Mapping[str, int],
    digest: str,
) -> str:
    """Return the JSON summary of a simulation over many seeds.

    It has the runs per scenario, the violations and the coverage counts.

    ``events`` has the count of every coverage point, 0 for those that were never reached.
    """
    failures = [_RESULTS.write(result) for result in results if result.property]
    summary = {"digest": digest, "runs": dict(runs), "found": failures, "events": dict(events)}
    return json.dumps(summary, indent=1, ensure_ascii=False) + "\n"


def report_of(
    results: Sequence[SeedResult],
    verdict: CampaignVerdict,
    *,
    title: str,
    command: str,
    events: Mapping[str, int] = MappingProxyType({}),
) -> Report:
    """Build the report of seeded simulation runs. ``results`` may omit passing runs.

    ``events`` has the count of each coverage point. Raises ValueError if a link is not relative.
    """
    failure_pages = {
        (result.scenario, result.seed): result.href for result in results if result.property
    }
    blocks: list[Block] = []
    for scenario in dict.fromkeys(result.scenario for result in results):
        squares = [_square(result) for result in results if result.scenario == scenario]
        blocks.append(Section(scenario, [Grid(squares)]))
    for finding in verdict.findings:
        href = failure_pages.get((finding.scenario, finding.seed))
        link = Text("Interactive timeline", href=href) if href else ""
        blocks.append(Section(f"{finding.scenario}, seed {finding.seed}", [finding, link]))
    if events:
        rows = [(name, events[name] or "never") for name in sorted(events, key=events.__getitem__)]
        blocks.append(Section("Coverage", [Table(("situation", "count"), rows)], folded=True))
    return Report(title, verdict, blocks, command)


def _square(result: SeedResult) -> Text:
    tone = "failed" if result.property else ""
    return Text(f"seed {result.seed}: {result.property or 'passed'}", tone, result.href)
