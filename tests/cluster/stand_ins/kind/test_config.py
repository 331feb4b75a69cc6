"""What each field of kind's configuration file does."""

from pathlib import Path

import pytest

from kube_actors.cluster import NodeSpec
from kube_actors.cluster.stand_ins.kind.config import read_config
from kube_actors.serialization import InputError, parse_document

HEADER = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n"
DEFAULTS = [NodeSpec("simulated", name, {"pool": "a"}) for name in ("node-1", "node-2", "big")]


def arguments(text, directory=Path()):
    config = read_config(parse_document(HEADER + text, "kind.yaml"))
    return config.arguments("e2e", DEFAULTS, directory)


def test_listed_nodes_get_the_names_of_kind_and_their_labels():
    planned = arguments("nodes: [{}, {role: worker}, {}, {role: worker, labels: {a: true}}, {}]")
    names = ["control-plane", "worker", "control-plane2", "worker2", "control-plane3"]
    assert [node.name for node in planned["nodes"]] == [f"e2e-{name}" for name in names]
    assert planned["nodes"][3].labels == {"pool": "a", "a": "true"}
    assert planned["masters"] == 3


def test_a_file_with_only_harmless_fields_keeps_the_defaults():
    planned = arguments("nodes:\nfeatureGates: {}\nnetworking: {disableDefaultCNI: false}")
    assert [node.name for node in planned["nodes"]] == ["e2e-control-plane", "e2e-worker", "big"]
    assert planned.keys() == {"nodes", "listen"}


def test_an_empty_string_selects_the_default():
    assert arguments('networking: {ipFamily: "", kubeProxyMode: ""}') == arguments("")


def test_the_port_and_the_ip_family_are_honoured():
    planned = arguments("networking: {apiServerPort: 24443, ipFamily: dual}")
    assert (planned["listen"], planned["ip_family"]) == ("127.0.0.1:24443", "dual")


def test_extra_mounts_belong_to_their_node_and_start_at_the_commands_directory(tmp_path):
    mounts = "[{hostPath: ./new, containerPath: /data, readOnly: true}]"
    first, second = arguments(f"nodes: [{{}}, {{role: worker, extraMounts: {mounts}}}]", tmp_path)[
        "nodes"
    ]
    assert (first.extra_mounts, second.extra_mounts) == ((), (f"{tmp_path}/new:/data:ro",))
    assert (tmp_path / "new").is_dir()


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("featureGates: {A: true}", "featureGates.*not supported"),
        ("nodes: [{extraPortMappings: [{}]}]", r"nodes\[0\].extraPortMappings.*not supported"),
        ("networking: {disableDefaultCNI: true}", "networking.disableDefaultCNI.*not supported"),
        ("networking: {kubeProxyMode: none}", "kubeProxyMode"),
        ("networking: {apiServerAddress: 0.0.0.0}", "apiServerAddress"),
        ("networking: {apiServerPort: 65536}", "apiServerPort"),
        ("nodes: [{role: worker}]", "control-plane, not 0"),
        (
            "nodes: [{extraMounts: [{hostPath: a, containerPath: /a, selinuxRelabel: true}]}]",
            "selinuxRelabel",
        ),
        ("node: []", "node"),
    ],
)
def test_an_unsupported_field_is_refused_with_its_name_and_line(text, named):
    with pytest.raises(InputError, match=f"kind.yaml.*3.*{named}"):
        arguments(text)
