"""Lists and runs the tests of a command, without a cluster."""

import os
import tempfile
from pathlib import Path

import anyio

from kube_actors.campaign.suite import Outcome, TestCase, TestProcess, build, list_tests

GO_PROJECT = Path(__file__).parents[2] / "clients" / "ginkgo"
"""A module with Ginkgo and gotestsum as tools. `.ci/programs` has cached its modules and builds."""


def run(test: TestCase, limit_s: float = 100) -> Outcome:
    async def main() -> Outcome:
        with tempfile.TemporaryDirectory() as scratch:
            process = TestProcess(test, Path(scratch), ())
            return await process.run({**os.environ, **test.variables}, limit_s)

    return anyio.run(main)


def listed(command: str, directory: Path) -> dict[str, TestCase]:
    programs = build(command, Path(tempfile.mkdtemp(dir=directory)), {"GOPROXY": "off"})
    return {test.name: test for test in list_tests(programs, run)}
