"""JUnit XML, the test report format that CI services display."""

from collections.abc import Iterable, Sequence
from xml.etree import ElementTree

import attrs

from kube_actors.serialization import printable


@attrs.frozen
class Case:
    """One test case. It passed unless ``failure``, ``error`` or ``skipped`` gives a message.

    Attributes:
        name: The name of the case, such as ``seed 7``.
        failure: The violation that the case found.
        error: Why the case could not reach a verdict.
        skipped: Why the case did not run.
        details: Lines shown below the message, such as the replay command.
        time_s: How long the case took, if that is known.
    """

    name: str
    failure: str | None = None
    error: str | None = None
    skipped: str | None = None
    details: Sequence[str] = ()
    time_s: float | None = None


def render(suite: str, cases: Iterable[Case]) -> str:
    """Return the XML of one test suite, to be written as UTF-8.

    Control characters, which XML cannot hold, are escaped.
    """
    root = ElementTree.Element("testsuite", name=_escaped(suite))
    classname = _escaped(suite).replace(" ", "-")
    for case in cases:
        element = ElementTree.SubElement(
            root, "testcase", classname=classname, name=_escaped(case.name)
        )
        if case.time_s is not None:
            element.set("time", f"{case.time_s:.3f}")
        details = "\n".join(map(_escaped, case.details))
        outcomes = {"failure": case.failure, "error": case.error, "skipped": case.skipped}
        for tag, message in outcomes.items():
            if message is not None:
                text = _escaped(message)
                # GitLab shows only the element's text, and ignores a failure that has none.
                body = details if text in details else f"{text}\n{details}".rstrip("\n")
                ElementTree.SubElement(element, tag, message=text).text = body
                break
        else:
            if details:
                ElementTree.SubElement(element, "system-out").text = details
    root.set("tests", str(len(root)))
    for attribute, tag in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
        root.set(attribute, str(len(root.findall(f"testcase/{tag}"))))
    return f'<?xml version="1.0" encoding="utf-8"?>\n{ElementTree.tostring(root, "unicode")}\n'


def _escaped(text: str) -> str:
    # XML forbids these two noncharacters as well as control characters.
    return printable(text).replace("\ufffe", "\\ufffe").replace("\uffff", "\\uffff")
