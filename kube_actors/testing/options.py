"""The pytest plugin's command-line options and settings."""

import os
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

import pytest

from kube_actors.testing.coexistence import has_option, has_setting

SCOPES: Final = ("session", "package", "module", "class", "function")
_NUMBER: Final = {"type": int, "metavar": "N"}
SEARCH: Final[dict[str, dict[str, Any]]] = {
    "seed": {**_NUMBER, "help": "run only this simulation seed"},
    "seeds": {**_NUMBER, "help": "run the seeds 0 to N-1"},
    "explore": {"action": "store_true", "help": "try every fault at every injection point"},
    "point": {**_NUMBER, "help": "rerun only this run of --kube-actors-explore"},
    "report": {"type": Path, "metavar": "DIR", "help": "write an HTML report per test here"},
}
"""The options ``--kube-actors-…`` of the fixture ``kube_actors_test``."""
_OTHER_SPELLINGS: Final = {**{f"--world-{name}": name for name in SEARCH}, "--world-place": "point"}


def add_options(parser: pytest.Parser) -> None:
    """Add the options ``--kube-actors`` and ``--kube-actors-…``, and the settings."""
    if not has_setting(parser, "cluster_scope"):
        meaning = f"how long the cluster of the fixture lives: {', '.join(SCOPES)}"
        parser.addini("cluster_scope", meaning, default="session")
    parser.addini("kube_actors_config", "the cluster file of --kube-actors and session_cluster")
    for name, meaning in (
        ("kube_actors_guard", "refuse connections to your own clusters in tests that have ours"),
        ("kube_actors_pod_access", "let tests connect to the session's pod and Service addresses"),
    ):
        parser.addini(name, meaning, type="bool", default=True)
    group = parser.getgroup("kube-actors")
    group.addoption(
        "--kube-actors",
        action="store_true",
        help="start a cluster and set $KUBECONFIG before any conftest.py or test is imported",
    )
    group.addoption(
        "--kube-actors-config", type=Path, metavar="FILE", help="the same, from this cluster file"
    )
    group.addoption(
        "--kube-actors-skip-idle",
        action="store_true",
        help="jump over the time in which the tests, clusters and pods all wait",
    )
    group = parser.getgroup("kube-actors-test", "the fixture kube_actors_test")
    for name, attributes in SEARCH.items():
        group.addoption(f"--kube-actors-{name}", **attributes)


def add_other_spellings(parser: pytest.Parser) -> None:
    """Add those of the options ``--world-…`` that the suite has not taken for itself."""
    group = parser.getgroup("kube-actors-test")
    for spelling, name in _OTHER_SPELLINGS.items():
        if not has_option(parser, spelling):
            attributes = {**SEARCH[name], "help": f"the same as --kube-actors-{name}"}
            group.addoption(spelling, dest=f"kube_actors_{name}", **attributes)


def copy_to_other_spellings(options: Any) -> None:
    """Set ``config.option.world_seed`` and so on, unless the suite has an option of that name."""
    values = vars(options)
    for spelling, name in _OTHER_SPELLINGS.items():
        values.setdefault(spelling[2:].replace("-", "_"), values.get(f"kube_actors_{name}"))


def without_option_values(paths: list[str], arguments: list[str]) -> list[str]:
    """Remove what pytest takes for a path only because it does not know ``--world-…`` yet."""
    values = {
        value
        for option, value in pairwise(arguments)
        if "type" in SEARCH.get(_OTHER_SPELLINGS.get(option, ""), ())
    }
    return [path for path in paths if path not in values]


def is_xdist_controller(options: Any) -> bool:
    """Check whether this process will leave its tests to workers; xdist need not have said so."""
    given = vars(options)
    distributes = given.get("numprocesses") or (given.get("tx") and given.get("dist") != "no")
    stays = given.get("usepdb") or given.get("collectonly") or "PYTEST_XDIST_WORKER" in os.environ
    return bool(distributes and not stays)
