"""The pytest plugin's command-line options and settings."""

import os
from pathlib import Path
from typing import Any, Final

import pytest

from kube_actors.testing.coexistence import has_setting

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


def is_xdist_controller(options: Any) -> bool:
    """Check whether this process will leave its tests to workers; xdist need not have said so."""
    given = vars(options)
    distributes = given.get("numprocesses") or (given.get("tx") and given.get("dist") != "no")
    stays = given.get("usepdb") or given.get("collectonly") or "PYTEST_XDIST_WORKER" in os.environ
    return bool(distributes and not stays)
