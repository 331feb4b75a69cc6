"""JUnit XML, the test report format that CI services display."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple
from xml.etree import ElementTree

from kube_actors.campaign.verdict import CampaignVerdict, Ending
from kube_actors.serialization import printable

_REMAINING: Final = "the remaining runs"


class _Case(NamedTuple):
    """A test case. ``outcome`` is ``failure``, ``error`` or ``skipped``; empty for a pass."""

    name: str
    outcome: str = ""
    message: str = ""
    details: Sequence[str] = ()


def render(suite: str, verdict: CampaignVerdict) -> str:
    """Return the XML of one test suite, to be written as UTF-8.

    The suite has a failure or an error exactly if the verdict's exit code is not 0. Control
    characters, which XML cannot hold, are escaped.
    """
    root = ElementTree.Element("testsuite", name=_escaped(suite))
    classname = _escaped(suite).replace(" ", "-")
    for case in _cases(verdict):
        element = ElementTree.SubElement(
            root, "testcase", classname=classname, name=_escaped(case.name)
        )
        details = "\n".join(map(_escaped, case.details))
        if case.outcome:
            message = _escaped(case.message)
            # GitLab shows only the element's text, and ignores a failure that has none.
            body = details if message in details else f"{message}\n{details}".rstrip("\n")
            ElementTree.SubElement(element, case.outcome, message=message).text = body
        elif details:
            ElementTree.SubElement(element, "system-out").text = details
    root.set("tests", str(len(root)))
    for attribute, tag in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
        root.set(attribute, str(len(root.findall(f"testcase/{tag}"))))
    return f'<?xml version="1.0" encoding="utf-8"?>\n{ElementTree.tostring(root, "unicode")}\n'


def _cases(verdict: CampaignVerdict) -> Iterator[_Case]:
    for run in verdict.runs:
        if run.failure:
            yield _Case(run.name, "failure", run.failure, run.details)
        elif run.skipped:
            yield _Case(run.name, "skipped", run.skipped, run.details)
        else:
            yield _Case(run.name, details=run.details)
    if not any(run.failure for run in verdict.runs):
        for finding in verdict.findings:
            yield _Case(finding.property, "failure", finding.text, finding.lines())
    if verdict.error:
        yield _Case(_REMAINING, "error", verdict.error)
    elif verdict.ending is Ending.INTERRUPTED:
        yield _Case(_REMAINING, "error", "the search was stopped early")
    elif verdict.untested:
        yield _Case("what was not tested", "error", verdict.untested[0], verdict.untested)
    elif verdict.ending is Ending.OUT_OF_TIME:
        yield _Case(_REMAINING, "skipped", "--time ended the search")


def _escaped(text: str) -> str:
    # XML forbids these two noncharacters as well as control characters.
    return printable(text).replace("\ufffe", "\\ufffe").replace("\uffff", "\\uffff")
