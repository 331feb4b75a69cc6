"""What each field of kind's configuration file does."""

import json
from pathlib import Path

import pytest

from kube_actors.api import release_of
from kube_actors.cluster import NodeSpec
from kube_actors.cluster.stand_ins.kind.config import read_config
from kube_actors.cluster.stand_ins.kind.plan import KindPlan
from kube_actors.serialization import InputError, parse_document

HEADER = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n"
DEFAULTS = [NodeSpec("simulated", name, {"pool": "a"}) for name in ("node-1", "node-2", "big")]
REAL = [NodeSpec("process")]
REGISTRY = 'plugins."io.containerd.grpc.v1.cri".registry'


def plan(text, directory=Path(), defaults=DEFAULTS):
    config = read_config(parse_document(HEADER + text, "kind.yaml"))
    return KindPlan.of(config, "e2e", defaults, directory)


def arguments(text):
    return plan(text).arguments()


def patches(*texts):
    return f"kubeadmConfigPatches: {json.dumps(texts)}"


def api_flags(flags):
    return patches(f"{{kind: ClusterConfiguration, apiServer: {{extraArgs: {flags}}}}}")


def kubelet_flags(kind, flags):
    return f"{{kind: {kind}Configuration, nodeRegistration: {{kubeletExtraArgs: {flags}}}}}"


def containerd(text):
    return f"containerdConfigPatches: {json.dumps([text])}"


def json_patch(path, version="v1beta3"):
    operations = f"[{{op: add, path: {path}, value: a}}]"
    target = {"group": "kubeadm.k8s.io", "version": version, "kind": "ClusterConfiguration"}
    return f"kubeadmConfigPatchesJSON6902: {json.dumps([target | {'patch': operations}])}"


def mapping(fields):
    return f"nodes: [{{extraPortMappings: [{{{fields}}}]}}]"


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
    mounts = "[{hostPath: ./new, containerPath: /data, readOnly: true, selinuxRelabel: true}]"
    planned = plan(f"nodes: [{{}}, {{role: worker, extraMounts: {mounts}}}]", tmp_path, REAL)
    first, second = planned.arguments()["nodes"]
    assert (first.extra_mounts, second.extra_mounts) == ((), (f"{tmp_path}/new:/data:ro",))
    planned.create_mount_sources()
    assert (tmp_path / "new").is_dir()


def test_a_simulated_node_gets_no_mount_and_opens_no_port():
    mounts = "extraMounts: [{hostPath: a, containerPath: /a}]"
    planned = plan(f"nodes: [{{{mounts}, extraPortMappings: [{{containerPort: 1, hostPort: 1}}]}}]")
    assert (planned.nodes[0].spec.extra_mounts, planned.port_mappings()) == ((), [])


@pytest.mark.parametrize(
    ("fields", "networking", "expected"),
    [
        ("hostPort: 81", "", [("127.0.0.1", 81, "TCP")]),
        ("hostPort: 81, protocol: udp", "ipFamily: ipv6", [("::1", 81, "UDP")]),
        ("hostPort: 81, listenAddress: 0.0.0.0, protocol: ''", "", [("0.0.0.0", 81, "TCP")]),
        ("hostPort: 0", "", []),
    ],
)
def test_a_port_is_opened_on_loopback_unless_the_file_names_an_address(
    fields, networking, expected
):
    text = f"networking: {{{networking}}}\n" + mapping(f"containerPort: 80, {fields}")
    mappings = plan(text, defaults=REAL).port_mappings()
    assert mappings == [(*each, "e2e-control-plane", 80) for each in expected]


def test_the_first_control_plane_node_is_initialised_and_the_others_join():
    both = patches(
        kubelet_flags("Init", "{node-labels: 'is=first'}"),
        kubelet_flags("Join", "[{name: node-labels, value: 'is=other, b='}]"),
        "{kind: KubeletConfiguration, maxPods: 9}",
    )
    own = patches(kubelet_flags("Join", "{node-labels: is=own, max-pods: '3'}"))
    nodes = f"nodes: [{{role: worker}}, {{labels: {{lost: x}}}}, {{role: worker, {own}}}]"
    assert [(node.labels, node.pods) for node in arguments(f"{both}\n{nodes}")["nodes"]] == [
        ({"pool": "a", "is": "other", "b": ""}, 9),
        ({"pool": "a", "is": "first"}, 9),
        ({"pool": "a", "is": "own"}, 3),
    ]


def test_gates_start_from_those_of_the_version_and_a_patch_replaces_those_of_the_file():
    release, gate = release_of("1.34"), "MaxUnavailableStatefulSet"
    text = "featureGates: {StorageVersionMigrator: true}\n"
    patched = plan(text + api_flags(f"{{feature-gates: {gate}=true}}")).config.api_settings(release)
    assert patched["feature_gates"] == release.gates | {gate}
    assert {*patched["kinds"].all()} == {*release.kinds.all()}


def test_a_beta_api_is_served_with_its_gate_and_its_version():
    text = "featureGates: {ClusterTrustBundle: true}\nruntimeConfig: {api/beta: true}"
    kinds = plan(text).config.api_settings(release_of("1.36"))["kinds"]
    assert kinds.by_kind("certificates.k8s.io/v1beta1", "ClusterTrustBundle")


@pytest.mark.parametrize(
    "text",
    [
        "networking: {podSubnet: '10.1.0.0/16,fd00::/56', serviceSubnet: 10.2.0.0/16}",
        "networking: {apiServerAddress: 0.0.0.0}",
        containerd(f'[{REGISTRY}]\nconfig_path = "/etc/containerd/certs.d"'),
        containerd(f'[{REGISTRY}.mirrors."localhost:5001"]\nendpoint = ["http://registry:5000"]'),
        patches("{kind: ClusterConfiguration, scheduler: {extraArgs: {bind-address: 0.0.0.0}}}"),
        patches("{kind: ClusterConfiguration, metadata: {name: a}, apiServer: {certSANs: [a]}}"),
        patches("{kind: KubeProxyConfiguration, metricsBindAddress: 0.0.0.0}"),
        patches("{kind: KubeletConfiguration, featureGates: {KubeletInUserNamespace: true}}"),
        patches(kubelet_flags("Init", "{authorization-mode: AlwaysAllow}")),
        patches("{kind: ClusterConfiguration, scheduler: {extraArgs: {secure-port: '10259'}}}"),
        patches("{kind: KubeletConfiguration, evictionHard: {nodefs.available: 0%}}"),
        patches("{kind: KubeletConfiguration, podPidsLimit: -1, clusterDomain: cluster.local}"),
        patches("{kind: KubeletConfiguration, apiVersion: kubelet.config.k8s.io/v1, maxPods: 1}"),
        json_patch("/apiServer/certSANs/-"),
        json_patch("/networking/dnsDomain", version="v1beta2"),
    ],
)
def test_a_harmless_setting_changes_nothing(text):
    assert (arguments(text), plan(text).config.api_settings()) == (arguments(""), {})


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("featureGates: {A: true}", "featureGates.*A=true is not supported"),
        ("runtimeConfig: {batch/v1: 'false'}", "runtimeConfig.*batch/v1"),
        (mapping(""), r"nodes\[0\].extraPortMappings.*containerPort"),
        (mapping("containerPort: 0"), "containerPort"),
        (mapping("containerPort: 6443"), "set networking.apiServerPort"),
        (mapping("containerPort: 1, hostPort: 65536"), "hostPort"),
        (mapping("containerPort: 1, protocol: SCTP"), "protocol"),
        (mapping("containerPort: 1, listenAddress: example.com"), "listenAddress"),
        (api_flags("{enable-admission-plugins: AlwaysPullImages}"), "AlwaysPullImages"),
        (
            api_flags("{enable-admission-plugins: Priority, disable-admission-plugins: Priority}"),
            "both enabled and disabled",
        ),
        (api_flags("{audit-policy-file: /a}"), r"Patches\[0\]: --audit-policy-file"),
        (api_flags("{authorization-mode: AlwaysAllow}"), "authorization-mode"),
        (api_flags("{service-node-port-range: 9-1}"), "service-node-port-range"),
        (api_flags("[{key: v}]"), 'unknown field "key"'),
        (patches(kubelet_flags("Init", "{system-reserved: cpu=1}")), "system-reserved"),
        (patches(kubelet_flags("Join", "{node-labels: a}")), "node-labels: expected KEY=VALUE"),
        (patches(kubelet_flags("Join", "{register-with-taints: a=b}")), "taint's effect"),
        (patches(kubelet_flags("Join", "{feature-gates: A=true}")), "A=true"),
        (patches("{kind: KubeletConfiguration, maxPods: many}"), "maxPods"),
        (patches("{kind: KubeletConfiguration, featureGates: {A: true}}"), "A=true"),
        (patches("{kind: ClusterConfiguration, networking: {dnsDomain: a}}"), "dnsDomain"),
        (patches("{kind: KubeletConfiguration, evictionHard: {nodefs.available: 5%}}"), "nodefs"),
        (patches("{kind: KubeletConfiguration, podPidsLimit: 100}"), "podPidsLimit"),
        (api_flags("{secure-port: '443'}"), "secure-port"),
        (json_patch("/networking/dnsDomain"), r"JSON6902\[0\].*networking.dnsDomain"),
        (json_patch("[]"), r"JSON6902\[0\].*path"),
        (f"nodes: [{{{json_patch('/apiServer')}}}]", r"nodes\[0\].*JSON6902\[0\].*apiServer"),
        (patches("{kind: InitConfig}"), "whose kind is"),
        (patches("a: ["), r"kubeadmConfigPatches\[0\].*YAML"),
        (containerd(f'[{REGISTRY}.mirrors."docker.io"]\nendpoint = []'), "mirrors.docker.io"),
        (containerd("["), "not valid TOML"),
        ("networking: {podSubnet: 10.0.0/8}", "podSubnet"),
        ("networking: {disableDefaultCNI: true}", "networking.disableDefaultCNI.*not supported"),
        ("networking: {kubeProxyMode: none}", "kubeProxyMode"),
        ("networking: {apiServerAddress: 192.0.2.1}", "apiServerAddress"),
        ("networking: {apiServerPort: 65536}", "apiServerPort"),
        ("nodes: [{role: worker}]", "control-plane, not 0"),
        (
            "nodes: [{extraMounts: [{hostPath: a, containerPath: /, propagation: Bidirectional}]}]",
            "propagation",
        ),
        ("nodes: [{labels: {version: 1.10}}]", "labels"),
        ("node: []", "node"),
    ],
)
def test_an_unsupported_field_is_refused_with_its_name_and_line(text, named):
    with pytest.raises(InputError, match=f"kind.yaml.*3.*{named}"):
        arguments(text)
