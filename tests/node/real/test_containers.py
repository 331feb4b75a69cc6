"""What containers are given and how they live; see docs/differences.md."""

import json

import pytest

from kube_actors.api import StatusError
from tests.node.real.site import SERVE, Site, box

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def zones() -> str:
    return "a"


def state(pod: dict, field: str = "containerStatuses") -> dict:
    return (pod["status"].get(field) or [{"restartCount": 0, "state": {}}])[-1]


@pytest.mark.parametrize(
    ("container", "wanted"),
    [
        ("command: null", "entry default"),
        ("command: null, args: [$(B)], env: [{name: B, value: x}]", "entry x"),
        ("command: [echo, $(C)], env: [{name: B, value: x}, {name: C, value: $(B)$(D)}]", "x$(D)"),
        ("command: [sh, -c], args: ['echo $A $PWD /own/site.*']", "b /w /own/site.py"),
    ],
)
def test_command_and_arguments_go_before_the_images(
    site: Site, container: str, wanted: str
) -> None:
    assert site.says("", f"image: echo, {container}") == wanted


def test_the_environment_comes_from_objects_services_and_the_pod(site: Site) -> None:
    site.make("ConfigMap", "m", "data: {k: map}")
    site.make("Secret", "m", "stringData: {k: secret}")
    service = site.make("Service", "my-db", "spec: {ports: [{port: 5}]}")["spec"]["clusterIP"]
    site.comes(lambda: site.says("echo $MY_DB_PORT"), f"tcp://{service}:5")
    paths = (
        "metadata.name",
        "metadata.namespace",
        "metadata.uid",
        "status.podIP",
        "status.hostIP",
        "status.hostIPs",
    )
    refs = [f"fieldRef: {{fieldPath: {each}}}" for each in paths]
    refs += [f"{each}KeyRef: {{name: m, key: k}}" for each in ("configMap", "secret")]
    env = ", ".join(f"{{name: V{n}, valueFrom: {{{ref}}}}}" for n, ref in enumerate(refs))
    whole = "envFrom: [{configMapRef: {name: m}}, {secretRef: {name: m}, prefix: p_}]"
    pod = site.running("a", "exec sleep 999", f"env: [{env}], {whole}")
    meta, status = pod["metadata"], pod["status"]
    assert site.exec("a", "echo $V0 $V1 $V2 $V3 $V4 $V5 $V6 $V7 $k $p_k").split() == [
        *("a", site.namespace, meta["uid"], status["podIP"], status["hostIP"], status["hostIP"]),
        *("map", "secret") * 2,
    ]


@pytest.mark.parametrize(
    ("script", "wanted"),
    [("echo log", None), ("echo log; false", "log\n"), ("echo file > /dev/last", "file\n")],
)
def test_last_words(site: Site, script: str, wanted: str | None) -> None:
    container = "terminationMessagePolicy: FallbackToLogsOnError, terminationMessagePath: /dev/last"
    site.pod("a", script, container, "securityContext: {runAsUser: 65534}")
    assert site.ended("a").get("message") == wanted


@pytest.mark.parametrize("policy", ["Never", "OnFailure", "Always"])
@pytest.mark.parametrize("second", ["true", "false"])
def test_init_containers_go_first_and_the_policy_says_what_starts_again(
    site: Site, policy: str, second: str
) -> None:
    inits = json.dumps(
        [box("i", "echo i > /dev/shm/x"), box("j", f"echo j >> /dev/shm/x; {second}")]
    )
    site.pod("a", "cat /dev/shm/x", "", f"restartPolicy: {policy}, initContainers: {inits}")
    field = "containerStatuses" if second == "true" else "initContainerStatuses"
    if policy == "Always" or (policy, second) == ("OnFailure", "false"):
        pod = site.wait("pod/a", lambda pod: state(pod, field)["restartCount"] > 1)
        assert pod["status"]["phase"] == ("Running" if second == "true" else "Pending")
    elif second == "true":
        assert (site.ended("a")["reason"], site.log("a")) == ("Completed", "i j")
    else:
        assert "waiting" in state(site.wait("pod/a", "jsonpath={.status.phase}=Failed"))["state"]


@pytest.mark.parametrize(
    "how",
    ["httpGet: {port: 80}", "tcpSocket: {port: 80}", "exec: {command: [cat, /tmp/index.html]}"],
)
def test_a_probe_restarts_what_fails_and_nothing_else(site: Site, how: str) -> None:
    probe = f"{{{how}, periodSeconds: 1, timeoutSeconds: 60, failureThreshold: "
    probes = f"livenessProbe: {probe}1}}, readinessProbe: {probe}1, initialDelaySeconds: 2}}"
    site.pod("bad", "exec /bin/sleep 999", probes, "restartPolicy: Always")
    good = site.running(
        "good", SERVE, f"{probes}, startupProbe: {probe}99}}", "restartPolicy: Always"
    )
    assert not state(site.wait("pod/bad", lambda pod: state(pod)["restartCount"] > 1))["ready"]
    ready = next(each for each in good["status"]["conditions"] if each["type"] == "Ready")
    assert ready["lastTransitionTime"] > state(good)["state"]["running"]["startedAt"]
    assert state(site.wait("pod/good", "Ready"))["restartCount"] == 0


@pytest.mark.parametrize(
    "how",
    [
        "httpGet: {{host: {}, port: 80, path: /{}}}",
        "exec: {{command: [busybox, wget, -O-, {}/{}]}}",
    ],
)
def test_hooks_call_another_pod(site: Site, how: str) -> None:
    script = "touch /tmp/postStart /tmp/preStop; exec httpd -fvv -h /tmp"
    hearer = site.running("b", script, "readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}")
    hooks = (
        f"{each}: {{{how.format(hearer['status']['podIP'], each)}}}"
        for each in ("postStart", "preStop")
    )
    site.running(
        "a",
        "trap exit TERM; sleep 999 & wait",
        f"lifecycle: {{{', '.join(hooks)}}}",
        "terminationGracePeriodSeconds: 99",
    )
    site.cluster.delete("pods", "a", site.namespace)
    site.comes(
        lambda: [w for w in site.log("b").split() if "url" in w], ["url:/postStart", "url:/preStop"]
    )


def test_sysctls_are_the_pods_own_and_its_network_is_not_its_to_change(site: Site) -> None:
    names = ("kernel.shm_rmid_forced", "net.ipv4.tcp_fin_timeout")
    script = f"sysctl -n {' '.join(names)}; ip link set eth0 down 2>&- || echo no"
    asked = ", ".join(f"{{name: {each}, value: '1'}}" for each in names)
    assert site.says(script, "", f"securityContext: {{sysctls: [{asked}]}}") == "1 1 no"
    assert site.says(script) == "0 60 no"
    with pytest.raises(StatusError, match="sysctls"):
        site.pod("a", "", "", "securityContext: {sysctls: [{name: a..b, value: '1'}]}")


def test_a_debugger_sees_the_processes_of_its_target(site: Site) -> None:
    site.running("a", "exec sleep 4242")
    for name in "de":
        added = json.dumps(
            box(name, "ps | grep -c '[4]242'", "targetContainerName: c" * (name == "d"))
        )
        site.patch(
            "pods",
            "a",
            f"spec: {{ephemeralContainers: [{added}]}}",
            type="strategic",
            subresource="ephemeralcontainers",
        )
    site.wait("pod/a", lambda pod: str(pod["status"]).count("exitCode") == 2)
    assert (site.log("a", "d"), site.log("a", "e")) == ("1", "0")


def test_a_deadline_ends_it_and_a_class_adds_its_overhead(site: Site) -> None:
    site.make("RuntimeClass", "heavy", "handler: process, overhead: {podFixed: {cpu: 1m}}")
    assert site.running("a", "exec sleep 999", "", "runtimeClassName: heavy")["spec"][
        "overhead"
    ] == {"cpu": "1m"}
    site.patch("pods", "a", "spec: {activeDeadlineSeconds: 1}")
    site.wait("pod/a", "jsonpath={.status.reason}=DeadlineExceeded")
    site.cluster.delete("runtimeclasses", "heavy")
    # A consistent read brings the one master's cache up to date.
    site.cluster.items("runtimeclasses")
    with pytest.raises(StatusError, match="not found"):
        site.pod("b", "", "", "runtimeClassName: heavy")


def test_names_lead_to_services_pods_and_aliases(site: Site) -> None:
    spec = "hostname: h, subdomain: all, hostAliases: [{ip: 1.2.3.4, hostnames: [alias]}]"
    address = site.running("web", "exec sleep 999", "", spec)["status"]["podIP"]
    site.running("client")
    site.make(
        "Service",
        "all",
        "spec: {clusterIP: None, selector: {app: web}, ports: [{name: p, port: 80}]}",
    )
    assert site.exec("web", "getent hosts alias h | cut -d' ' -f1") == f"1.2.3.4 {address}"
    names = f"all h.all all.{site.namespace}.svc {address.replace('.', '-')}.{site.namespace}.pod"
    site.comes(lambda: site.exec("client", f"getent hosts {names}").count(address), 4)
    whole = f"all.{site.namespace}.svc.cluster.local"
    assert f"80 h.{whole}" in site.exec("client", f"nslookup -type=srv _p._tcp.{whole}")
    for kind in ("ClusterIP", "ExternalName", "NodePort", "ExternalName", "ClusterIP"):
        fields = f"externalName: {whole}" if kind == "ExternalName" else "ports: [{port: 80}]"
        wanted = site.make("Service", "s", f"spec: {{type: {kind}, {fields}}}")["spec"].get(
            "clusterIP", address
        )
        site.comes(lambda: site.exec("client", "getent ahostsv4 s").partition(" ")[0], wanted)
    own = "dnsPolicy: None, dnsConfig: {nameservers: [1.1.1.1], searches: [a.b]}"
    assert site.says("sort /etc/resolv.conf", "", own) == "nameserver 1.1.1.1 search a.b"


def test_a_service_has_several_ports_and_protocols(site: Site) -> None:
    for name in "ab":
        site.serving(f"web-{name}", 1, f"ports: [{{name: {name}, containerPort: 80}}]")
    ports = "{name: a, port: 1, targetPort: a}, {name: b, port: 2, targetPort: b}, "
    ports += "{name: u, port: 1, protocol: UDP}"
    site.make("Service", "s", f"spec: {{selector: {{app: web}}, ports: [{ports}]}}")
    site.comes(lambda: [site.fetch("web-a", f"s:{port}", 5) for port in (1, 2)], ["web-a", "web-b"])
