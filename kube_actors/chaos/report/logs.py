"""Formats a run's logs for the report, marking the faults and adding names for IP addresses."""

import re
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import Final

from kube_actors.campaign.report import Code, Log, LogLine
from kube_actors.chaos.report.names import named_faults, run_title
from kube_actors.chaos.report.phrases import without_colours
from kube_actors.chaos.report.result import Result
from kube_actors.serialization import printable

HEADING: Final = "# The logs of a chaos run: "
_LINES_MAX: Final = {True: 10_000, False: 500}
"""How many log lines the HTML report shows for a failed run, and for a passed run."""
_ADDRESS: Final = re.compile(
    r"(?<![0-9.])[0-9]{1,3}(?:\.[0-9]{1,3}){3}(?!\.?[0-9])|[0-9a-f]{4}(?::[0-9a-f]{0,4}){2,7}"
)


def _lines(result: Result) -> list[LogLine]:
    faults = named_faults(result)
    lines = [LogLine(begin_s, "FAULT", text, "fault") for begin_s, _, text in faults]
    lines += (LogLine(end, "HEALED", text, "fault") for at, end, text in faults if end > at)
    lines += (LogLine(*line) for line in result.pod_logs)
    lines += (
        LogLine(
            gap.begin_s,
            gap.container,
            f"[{gap.lines:,} lines omitted, beyond the size limit]",
            "fault",
        )
        for gap in result.record.log_gaps
    )
    return sorted(lines, key=lambda line: line.at_s)


def log_file(result: Result) -> str:
    """Return the content of a run's log file, with IP addresses as the programs logged them."""
    names = (f"# {address} {name}\n" for address, name in sorted(result.record.addresses.items()))
    lines = (
        f"{line.at_s:8.2f} s  {line.source}  {printable(without_colours(line.text))}\n"
        for line in _lines(result)
    )
    return "".join((f"{HEADING}{printable(run_title(result))}\n", *names, *lines))


def log_block(result: Result, href: str) -> Log:
    """Return the log lines around the first fault, and a link to the whole log."""
    lines, count = _lines(result), _LINES_MAX[result.violation is not None]
    fault_s = min((begin_s for begin_s, _, _ in result.injected), default=result.end_s)
    anchor = bisect_left(lines, fault_s, key=lambda line: line.at_s)
    first = max(min(anchor - count // 10, len(lines) - count), 0)
    shown = [
        line._replace(text=_named(without_colours(line.text), result.record.addresses))
        for line in lines[first : first + count]
    ]
    return Log("Pod logs", shown, min(anchor - first, len(shown) - 1), len(lines), href)


def quoted_block(log_lines: Sequence[tuple[str, str]], result: Result) -> list[Code]:
    """Group (container, line) pairs into one quoted block per container."""
    by_container: dict[str, list[str]] = {}
    for container, line in log_lines:
        text = _named(without_colours(line), result.record.addresses)
        by_container.setdefault(container, []).append(printable(text.rstrip().expandtabs()))
    return [
        Code("\n".join(lines), f"Log of {container}", tone="quote")
        for container, lines in by_container.items()
    ]


def _named(text: str, addresses: Mapping[str, str]) -> str:
    def name(found: re.Match[str]) -> str:
        if (owner := addresses.get(found[0])) is None:
            return found[0]
        name = owner.rpartition("/")[2]
        return f"<service {name}>" if owner.startswith("service/") else f"<{name}>"

    return _ADDRESS.sub(name, text)
