"""The rules of the three suites, as a pytest plugin.

A test belongs to ``make test`` unless it is marked ``system`` or ``soak``. A skip hides a check, so
on Linux it is a failure in ``make test``, and under ``CI=true`` in the system tests too. Other
platforms skip the tests that are marked ``linux``.
"""

import os
import re
import secrets
from functools import cache

import pytest

from kube_actors.host import runs_processes
from tests.support.programs import find_program

ALLOWED_SKIPS = (
    "this machine gives no cgroups",
    "this machine has cgroups of version 1",
    "this kernel takes no long message without root",
)
"""Reasons for a system test to skip in CI. Each is a property of the kernel, not of the set-up."""

MOSTLY_WAITING = ("tests/etcd/", "tests/faults/", "tests/node/real/", "tests/processes/")
"""The folders whose system tests spend most of their time waiting for real processes."""

_IS_LINUX = runs_processes()
_ONLY_SYSTEM = re.compile(rb"^pytestmark = .*pytest\.mark\.system\b", re.MULTILINE)

# Workers inherit the variable, so they agree on it.
FIRST_SEED = int(os.environ.setdefault("SOAK_SEED", str(secrets.randbelow(1 << 31))))


@pytest.fixture
def first_seed() -> int:
    """The start of a range of seeds that differs in each run, unless ``SOAK_SEED`` is set."""
    return FIRST_SEED


def pytest_report_header(config):
    return f"SOAK_SEED={FIRST_SEED}" if config.option.markexpr.startswith("soak") else []


def pytest_ignore_collect(collection_path, config):
    """Spare each worker the import of the files that hold no test of its suite."""
    if collection_path.match("test_*.py"):
        if config.option.markexpr == "not system and not soak":
            return bool(_ONLY_SYSTEM.search(collection_path.read_bytes())) or None
        if config.option.markexpr == "system and not soak":
            return not _names_system(collection_path) or None
    return None


@cache
def _names_system(path) -> bool:
    return b"mark.system" in path.read_bytes()


def pytest_itemcollected(item):
    if item.get_closest_marker("system") and not _names_system(item.path):
        raise pytest.UsageError(
            f"{item.nodeid} gets its mark from another file, so make test-system would miss it. "
            "Write pytest.mark.system in its own file."
        )
    if item.get_closest_marker("soak") and "first_seed" not in item.fixturenames:
        raise pytest.UsageError(
            f"{item.nodeid} is marked soak, but does not use the fixture first_seed. "
            "A test with a fixed result belongs in make test or make test-system."
        )


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    """Let one worker do the waiting while the others compute, not all of them at the end."""
    if config.option.markexpr == "system and not soak":
        items.sort(key=lambda item: not item.nodeid.startswith(MOSTLY_WAITING))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if (marker := item.get_closest_marker("linux")) and not _IS_LINUX:
        pytest.skip(f"it needs Linux, for {marker.args[0]}")
    for marker in item.iter_markers("system"):
        for name in marker.args:
            if find_program(name) is None:
                pytest.skip(f"{name} is not installed: see .ci/programs")


def _reject_skip(report, is_system: bool) -> None:
    if not report.skipped or hasattr(report, "wasxfail") or not _IS_LINUX:
        return
    reason = report.longrepr[2].removeprefix("Skipped: ")
    if not is_system:
        advice = "make test skips nothing: mark the test as system, or do not generate the case"
    elif os.environ.get("CI") == "true" and reason not in ALLOWED_SKIPS:
        advice = (
            "under CI=true only the reasons in ALLOWED_SKIPS of tests/support/suites.py may skip"
        )
    else:
        return
    report.outcome, report.longrepr = "failed", f"skipped because {reason}; {advice}"


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    report = yield
    _reject_skip(report, is_system=any(map(item.get_closest_marker, ("system", "soak"))))
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report():
    report = yield
    _reject_skip(report, is_system=False)
    return report
