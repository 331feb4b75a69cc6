"""Each flag of kube-apiserver is honoured, harmless and ignored, or refused by name."""

import re
import subprocess

import pytest

from kube_actors.api import DEFAULT_RELEASE, Release
from kube_actors.apiserver import ApiServerConfig, StaticToken
from kube_actors.apiserver.bootstrap.objects import trust_objects
from kube_actors.cluster.stand_ins.apiserver_flags import read_apiserver_flags
from kube_actors.cluster.stand_ins.server import Refused
from tests.cluster.stand_ins.environment import Environment
from tests.support.programs import find_program


@pytest.fixture(scope="module")
def suite(tmp_path_factory):
    environment = Environment(tmp_path_factory.mktemp("flags") / "suite", "", "")
    (environment.directory / "tokens.csv").write_text('secret,ann,7,"dev,ops"\n\nother,bob,8\n')
    (environment.directory / "short.csv").write_text("secret,ann\n")
    return environment


def read(suite, line):
    return read_apiserver_flags([*suite.flags(), *line.split(" ")], suite.directory)


@pytest.mark.parametrize(
    ("line", "field", "value"),
    [
        ("--service-cluster-ip-range=172.30.0.1/16", "service_cidr", "172.30.0.0/16"),
        ("--service-node-port-range 20000-20100", "node_port_range", (20000, 20100)),
        ("--anonymous-auth=false", "anonymous", False),
        ("", "feature_gates", DEFAULT_RELEASE.gates),
        ("--emulated-version=kube=1.35", "release", Release("1.35")),
        (
            "--emulated-version=1.34 --feature-gates=MaxUnavailableStatefulSet=true",
            "feature_gates",
            {"MaxUnavailableStatefulSet"},
        ),
        (
            "--feature-gates=MaxUnavailableStatefulSet=false,ImageVolume=true",
            "feature_gates",
            DEFAULT_RELEASE.gates - {"MaxUnavailableStatefulSet"},
        ),
        ("--event-ttl=2m", "event_ttl_s", 120),
        ("--enable-admission-plugins=PodNodeSelector", "admission_plugins", ("PodNodeSelector",)),
        (
            "--disable-admission-plugins TaintNodesByCondition,Priority",
            "disabled_admission_plugins",
            {"ServiceAccount", "TaintNodesByCondition", "Priority"},
        ),
        (
            "--token-auth-file=tokens.csv",
            "static_tokens",
            {"secret": StaticToken("ann", ("dev", "ops")), "other": StaticToken("bob")},
        ),
    ],
)
def test_an_honoured_flag_configures_the_api_server(suite, line, field, value):
    config = ApiServerConfig(stores=("store/1",), **read(suite, line).settings)
    assert getattr(config, field) == value


@pytest.mark.parametrize(
    "line",
    [
        "-v 4",
        "--v=2 --profiling --etcd-prefix /other",
        "--advertise-address=127.0.0.1 --insecure-port=0 ",
        "--runtime-config=batch/v1=true,api/ga=true,batch/v2alpha1=false",
        "--runtime-config=api/beta=false,api/alpha=true",
        "--feature-gates=WatchList=true,GenericWorkload=false,kube:NodeSwap=false",
        "--feature-gates=ClusterTrustBundle=false --feature-gates=ClusterTrustBundle=true",
    ],
)
def test_a_harmless_flag_changes_nothing(suite, line):
    flags, plain = read(suite, line), read(suite, "")
    assert flags.settings.pop("kinds").all() == plain.settings.pop("kinds").all()
    assert flags == plain


@pytest.mark.parametrize(
    ("gate", "versions", "served"),
    [
        ("ClusterTrustBundle", "", ""),
        ("NodeSwap", "api/all=true", ""),
        ("ClusterTrustBundle", "certificates.k8s.io/v1beta1", "ClusterTrustBundle"),
        ("StorageVersionMigrator", "api/beta=true", "StorageVersionMigration"),
        ("StorageVersionMigrator", "storagemigration.k8s.io/v1beta1=false,api/all=true", ""),
    ],
)
def test_a_beta_kind_needs_its_gate_and_its_api_version(suite, gate, versions, served):
    flags = read(
        suite, f"--emulated-version=1.36 --feature-gates={gate}=true --runtime-config={versions}"
    )
    beta = [kind.kind for kind in flags.settings["kinds"].all() if "beta" in kind.version]
    assert beta == served.split()


def test_a_stable_kind_is_not_served_while_its_gate_is_off(suite):
    kinds = read(suite, "--feature-gates=PodCertificateRequest=false").settings["kinds"]
    missing = {*read(suite, "").settings["kinds"].all()} - {*kinds.all()}
    assert [kind.kind for kind in missing] == ["PodCertificateRequest"]


def test_the_audit_flags_open_a_log(suite):
    policy = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}"
    (suite.directory / "policy.yaml").write_text(policy)
    assert read(suite, "--audit-policy-file=policy.yaml --audit-log-path=log").settings["audit"]


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("--no-such-flag", "--no-such-flag"),
        ("--authorization-mode=Webhook", "--authorization-mode"),
        ("--allow-privileged=false", "--allow-privileged"),
        ("--insecure-port=8080", "--insecure-port"),
        ("--enable-admission-plugins=AlwaysPullImages", "AlwaysPullImages"),
        ("--enable-admission-plugins=ServiceAccount", "ServiceAccount"),
        ("--disable-admission-plugins=PodSecurity", "PodSecurity"),
        ("--disable-admission-plugins=LimitRanger", "LimitRanger"),
        ("--disable-admission-plugins=NodeRestriction", "NodeRestriction"),
        ("--feature-gates=NoSuchGate=true", "NoSuchGate"),
        ("--feature-gates=WatchList=false", "WatchList=false"),
        ("--feature-gates=GenericWorkload=true", "GenericWorkload=true"),
        ("--emulated-version=1.33", "--emulated-version: Kubernetes 1.33 is not supported"),
        ("--feature-gates=DRADeviceTaints=true", "DRADeviceTaints"),
        ("--feature-gates=NodeSwap", "NodeSwap"),
        ("--feature-gates=ClusterTrustBundle=false", "needs ClusterTrustBundle"),
        ("--runtime-config=api/all=false", "api/all"),
        ("--runtime-config=batch/v2alpha1", "batch/v2alpha1"),
        ("--runtime-config=batch/v1=false", "batch/v1"),
        ("--service-cluster-ip-range=10.0.0.0/24,fd00::/112", "--service-cluster-ip-range"),
        ("--service-cluster-ip-range=10.0.0.0/31", "10.0.0.0/31"),
        ("--service-node-port-range=9-1", "9-1"),
        ("--secure-port=https", "--secure-port"),
        ("--event-ttl=soon", "--event-ttl"),
        ("--anonymous-auth=perhaps", "--anonymous-auth"),
        ("--client-ca-file=absent.crt", "absent.crt"),
        ("--client-ca-file=tokens.csv", "--client-ca-file"),
        ("--token-auth-file=short.csv", "short.csv, line 1"),
        ("--cert-dir=absent", "--cert-dir"),
        ("--profiling=true serve", "'serve'"),
    ],
)
def test_any_other_flag_is_refused_by_name(suite, line, named):
    with pytest.raises(Refused, match=re.escape(named)):
        read(suite, line)


@pytest.mark.parametrize("flag", ["--allow-privileged", "--authorization-mode"])
def test_removing_a_flag_whose_default_is_not_implemented_is_refused(suite, flag):
    kept = [each for each in suite.flags() if not each.startswith(flag)]
    with pytest.raises(Refused, match=flag):
        read_apiserver_flags(kept, suite.directory)


@pytest.mark.system("kube-apiserver")
def test_every_default_admission_plugin_of_the_real_server_can_be_enabled(suite):
    text = subprocess.check_output([find_program("kube-apiserver"), "--help"], text=True)
    plugins = re.search(r"in addition to default enabled ones \((.*?)\)", text)[1].split(", ")
    plugins.remove("ServiceAccount")
    flags = read(suite, f"--enable-admission-plugins={','.join(plugins)}")
    assert len(flags.settings["admission_plugins"]) > 20


def test_a_private_key_in_the_file_of_client_authorities_is_not_published(suite):
    certificate = (suite.directory / "apiserver.crt").read_text()
    key = (suite.directory / "apiserver.key").read_text()
    (suite.directory / "both.pem").write_text(certificate + key)
    settings = read(suite, "--client-ca-file=both.pem").settings
    config = ApiServerConfig(stores=("store/1",), standalone=True, **settings)
    # The certificate is no CA's, so a ClusterTrustBundle of it would be invalid.
    (config_map,) = trust_objects(config)
    assert config_map["data"]["client-ca-file"] == certificate
