"""The cluster file, its JSON Schema, and shell completion."""

import json
from importlib import import_module
from pathlib import Path
from typing import Any

import jsonschema_rs
import pytest
import yaml
from click.testing import CliRunner

from kube_actors import BlockingCluster, Cluster, Timings
from kube_actors.cli import main

FILE = """
masters: 1
runtime: simulated
quick: true
dataDir: data
nodeGroups:
- {count: 2, labels: {zone: a}}
- {name: big, cpu: 64, memory: 1Ti}
"""


def schema() -> Any:
    return json.loads(CliRunner().invoke(main, ["schema"]).output)


def test_a_file_describes_a_cluster_and_arguments_override_it(tmp_path: Path) -> None:
    (path := tmp_path / "cluster.yaml").write_text(FILE)
    assert jsonschema_rs.is_valid(schema(), yaml.safe_load(FILE))
    config = Cluster.from_file(path).config
    assert (config.masters, config.timings) == (1, Timings.quick())
    assert config.data_dir == tmp_path / "data"
    nodes = [(node.name, node.runtime, node.cpu, node.labels) for node in config.nodes]
    assert nodes == [
        ("node-1", "simulated", "4", {"zone": "a"}),
        ("node-2", "simulated", "4", {"zone": "a"}),
        ("big", "simulated", "64", {}),
    ]
    config = BlockingCluster.from_file(path, masters=3, nodes=1).config
    assert (config.masters, [node.runtime for node in config.nodes]) == (3, ["simulated"])


@pytest.mark.parametrize(
    ("flags", "masters", "nodes"), [("", 1, 3), ("--masters 5 --nodes 1", 5, 1)]
)
def test_up_builds_the_same_cluster_unless_flags_override_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, flags: str, masters: int, nodes: int
) -> None:
    def build(**options: Any) -> None:
        built.append(Cluster(**options).config)
        raise OSError("built")

    built: list[Any] = []
    (path := tmp_path / "cluster.yaml").write_text(FILE)
    up = import_module("kube_actors.cli.cluster_options")
    monkeypatch.setattr(up, "Cluster", build)
    monkeypatch.setattr(up, "begin_log", lambda options: None)
    assert "built" in CliRunner().invoke(main, ["up", "--config", str(path), *flags.split()]).output
    expected = Cluster.from_file(path).config
    assert (built[0].masters, len(built[0].nodes)) == (masters, nodes)
    assert (built[0].timings, built[0].data_dir) == (expected.timings, expected.data_dir)
    assert bool(flags) or built[0].nodes == expected.nodes


@pytest.mark.parametrize(
    ("text", "error", "by_schema"),
    [
        ("masters: 2", "masters", True),
        ("runtime:", "empty", True),
        ("node: 2", "node", True),
        ("runtime: docker", "runtime", True),
        ("nodeGroups: [{labels: {a: 1}}]", "labels", True),
        ("nodeGroups: [{memory: much}]", "memory", False),
        ("nodeGroups: [{count: -1}]", "count", True),
        ("nodeGroups: [{labels: {zone: us east}}]", "not a valid label", False),
        ("nodeGroups: [{labels: {a/b/c: d}}]", "not a valid label", False),
        ("nodeGroups: [{cpu: -1}]", "cpu takes 0 or more", False),
        ("nodeGroups: [{memory: -1Gi}]", "memory takes 0 or more", False),
        ("nodeGroups: [{pods: -1}]", "pods takes 0 or more", True),
        (f"nodeGroups: [{{name: {'a' * 64}}}]", "63 characters", False),
        ("images: {shop: python}", "images.shop: expected a command", True),
        ("nodes: -1", "0 or more", True),
        ("nodeGroups: [{name: Big}]", "lower-case", False),
        ("nodeGroups: [{count: 2, name: a}]", "single node", False),
        ("nodeGroups: []\nnodes: 1", "either", False),
    ],
)
def test_an_error_names_the_line(tmp_path: Path, text: str, error: str, by_schema: bool) -> None:
    (path := tmp_path / "cluster.yaml").write_text(f"dns: true\n{text}")
    with pytest.raises(ValueError, match=f"cluster.yaml, line 2.*{error}"):
        Cluster.from_file(path)
    assert jsonschema_rs.is_valid(schema(), yaml.safe_load(text)) != by_schema


def test_a_file_may_name_its_schema_the_home_directory_and_part_of_a_cpu(tmp_path: Path) -> None:
    data = {"$schema": "schema.json", "dataDir": "~/data", "nodeGroups": [{"cpu": 0.5}]}
    (path := tmp_path / "cluster.json").write_text(json.dumps(data))
    assert jsonschema_rs.is_valid(schema(), data)
    config = Cluster.from_file(path, runtime="simulated").config
    assert (config.data_dir, config.nodes[0].cpu) == (Path.home() / "data", "0.5")


def test_the_completion_script_calls_a_command_that_completes() -> None:
    assert "_KUBE_ACTORS_COMPLETE=zsh_complete" in CliRunner().invoke(main, "completion zsh").output
    env = {
        "_KUBE_ACTORS_COMPLETE": "bash_complete",
        "COMP_WORDS": "kube-actors chaos inject disk-f",
        "COMP_CWORD": "3",
    }
    completed = CliRunner().invoke(main, env=env, prog_name="kube-actors").output
    assert completed.split() == ["plain,disk-full", "plain,disk-failure"]
