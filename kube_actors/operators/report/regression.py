"""The source code of pytest tests that fail for as long as a finding is not fixed. Pure."""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import PurePath
from typing import Any

from kube_actors.campaign.redaction import Redactor, Variable
from kube_actors.operators.deployment.deployment import Deployment
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.report.failures import Diagnosis
from kube_actors.operators.runners.image import OperatorImage
from kube_actors.operators.runners.program import as_given

WITH_USER_IDS = "unshare --map-auto --map-root-user"
"""The words before a command that give it the subordinate IDs which ``kube-actors test`` maps."""
_ENVIRONMENT = "os.environ"
_HOW_TO_RUN = f"""\
# Without root, an image that changes its user needs your subordinate IDs. Run this file with:
#   {WITH_USER_IDS} python -m pytest FILE
"""


def regression_tests(test: OperatorTest, findings: Sequence[Diagnosis]) -> str:
    """Return a module with one test for each finding, to be run in the search's working directory.

    Returns "" if an argument of the test cannot be written as source, such as a function, or an
    inline Secret. The tests read the values of other Secrets from environment variables.
    """
    if not findings:
        return ""
    redactor = findings[0].redactor
    given = as_given(test.operator)
    try:
        operator = _call(type(given).__name__, given.arguments, redactor)
        scenario = [f"{name}={_literal(value, redactor)}" for name, value in test.arguments.items()]
    except TypeError:
        return ""
    if re.search(r"kind\W+Secret\b", " ".join(scenario)):
        return ""
    imported = type(given).__name__
    if test.deployment:
        imported += ", read_deployment"
    head = _HOW_TO_RUN if test.runtime else ""
    if any(_ENVIRONMENT in each for each in (operator, *scenario)):
        head += "import os\n\n"
    parts = [f"{head}from kube_actors.operators import {imported}\n"]
    names = set()
    for number, finding in enumerate(findings, 1):
        if finding.faults:
            point = finding.faults[0]
            title = f"test survives {point.fault} {point.verb} {point.resource}"
        else:
            title = f"test {finding.invariant}"
        name = "_".join(re.findall(r"\w+", title))
        if name in names:
            name += f"_{number}"
        names.add(name)
        arguments = [operator, *scenario, *_search_arguments(finding)]
        body = "".join(f"        {argument},\n" for argument in arguments)
        parts.append(f"def {name}(kube_actors_test):\n    kube_actors_test(\n{body}    )\n")
    return "\n\n".join(parts)


def _search_arguments(finding: Diagnosis) -> list[str]:
    """Return the source of the ``kube_actors_test`` arguments that repeat a finding's run."""
    seed, redactor = finding.record.seed, finding.redactor
    points = list(map(str, finding.faults or finding.revealed_by))
    if finding.scenario:
        faults = f"inject={_literal(points, redactor)}" if points else "with_faults=False"
        return [f"scenarios={_literal(finding.scenario, redactor)}", faults]
    if points:
        return [f"inject={_literal(points, redactor)}", f"seeds=[{seed}]"]
    return [f"seeds=[{seed}]" if finding.run else "seeds=0"]


def _call(name: str, arguments: Mapping[str, Any], redactor: Redactor) -> str:
    items, count = list(arguments.items()), int(name != OperatorImage.__name__)
    positional = (_literal(value, redactor) for _, value in items[:count])
    keywords = (f"{key}={_literal(value, redactor)}" for key, value in items[count:] if value)
    return f"{name}({', '.join((*positional, *keywords))})"


def _string(part: str | Variable) -> str:
    if isinstance(part, Variable):
        return f'{_ENVIRONMENT}["{part.name}"]'
    return json.dumps(part, ensure_ascii=not part.isprintable())


def _literal(value: Any, redactor: Redactor) -> str:
    """Return Python source that recreates a value. Raises TypeError if there is none."""
    if isinstance(value, str | PurePath):
        return " + ".join(map(_string, redactor.split(str(value))))
    if isinstance(value, Deployment):
        return _call("read_deployment", value.origin, redactor)
    if isinstance(value, list | tuple):
        return f"[{', '.join(_literal(item, redactor) for item in value)}]"
    if isinstance(value, Mapping):
        items = (
            f"{_literal(key, redactor)}: {_literal(item, redactor)}" for key, item in value.items()
        )
        return "{" + ", ".join(items) + "}"
    if isinstance(value, int | float | bytes | None) and redactor.text(repr(value)) == repr(value):
        return repr(value)
    raise TypeError(f"{value!r} cannot be written as a Python literal")
