"""What a pod may count on, whatever runs it: processes, runc, crun, containerd; root or not."""

import os
import shutil
import subprocess
from contextlib import suppress
from functools import partial
from pathlib import Path

import orjson
import psutil
import pytest

from kube_actors.api import StatusError
from kube_actors.client import ApiRequest
from kube_actors.host.features import find_parents
from kube_actors.serialization import remove_tree
from tests.node.real.disconnects import WAYS, send_and_leave
from tests.node.real.site import IMAGE, Site, box
from tests.node.real.test_network import node_address
from tests.support.programs import KUBECTL

pytestmark = pytest.mark.system

CHOSEN = os.environ.get("KUBE_ACTORS_TEST_MODE")
MODES = (
    CHOSEN.split(",")
    if CHOSEN
    else ["process loopback", "process namespaces", "runc namespaces", "crun loopback"]
)
VOLUME = "volumeMounts: [{name: v, mountPath: /v}]"
STATUS = "grep -E '^({})' /proc/self/status | cut -f2"
FILL = "head -c 3000000 /dev/urandom >%s; exec sleep 999"
LIMIT = "resources: {limits: {ephemeral-storage: %s}}"
EMPTY = "volumes: [{name: v, emptyDir: {sizeLimit: %s}}]"
GATE = "until [ -e /tmp/go ]; do sleep 0.1; done"
LINE = b"123456789\n"
once_per_engine = pytest.mark.only_with("process loopback", "runc", "cri")


@pytest.fixture(scope="module")
def zones() -> str:
    return "aa"


@pytest.fixture(scope="module", params=MODES)
def mode(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_it_has_its_name_its_files_and_its_last_words(site: Site) -> None:
    site.make("ConfigMap", "m", "data: {k: text}")
    script = (
        "hostname; cat /v/k; touch /v/x 2>&- || echo ' ro'; echo bye >/dev/termination-log; exit 3"
    )
    site.pod("a", script, VOLUME, "volumes: [{name: v, configMap: {name: m}}]")
    ended = site.ended("a")
    assert (site.log("a"), ended["exitCode"], ended["message"]) == ("a text ro", 3, "bye\n")


def test_it_needs_no_volume_at_all(site: Site) -> None:
    assert site.says("echo runs", "", "automountServiceAccountToken: false") == "runs"


@pytest.mark.parametrize("shared", [False, True])
def test_containers_of_a_pod_share_memory_and_processes_if_they_say_so(
    site: Site, shared: bool
) -> None:
    other = box("d", "echo x > /dev/shm/x; exec sleep 777")
    site.running("a", "exec sleep 999", "", f"shareProcessNamespace: {shared}", other)
    site.comes(lambda: site.exec("a", "cat /dev/shm/x"), "x")
    seen = site.exec("a", "ps")
    assert ("777" in seen, "python" in seen) == (shared, False)
    ipc = {site.exec("a", "readlink /proc/self/ns/ipc", each) for each in "cd"}
    assert len(ipc - {os.readlink("/proc/self/ns/ipc")}) == len(ipc) == 1


def test_it_gives_up_what_it_says_and_so_does_a_command_in_it(site: Site) -> None:
    context = """securityContext: {runAsUser: 0, readOnlyRootFilesystem: true,
        allowPrivilegeEscalation: false, seccompProfile: {type: RuntimeDefault},
        capabilities: {drop: [ALL], add: [KILL]}}"""
    script = STATUS.format("CapEff|NoNewPrivs|Seccomp:") + "; touch /x 2>&- || echo ro"
    site.running("a", f"{script}; exec sleep 999", context)
    assert site.exec("a", f"{script}; unshare -U echo free 2>&-") == "0000000000000020 1 2 ro"
    site.comes(lambda: site.log("a"), "0000000000000020 1 2 ro")
    assert site.says(STATUS.format("NoNewPrivs") + "; touch /x && echo rw") == "0 rw"


@pytest.mark.only_with("cri")
def test_an_engine_applies_the_seccomp_profile_cgroup_parent_and_oom_score(site: Site) -> None:
    (profiles := site.cluster.cluster._run.resources.files / "nodes/node-1/seccomp").mkdir()
    (profiles / "no-mkdir").write_text(
        '{"defaultAction": "SCMP_ACT_ALLOW",'
        ' "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]}'
    )
    context = "securityContext: {seccompProfile: {type: Localhost, localhostProfile: %s}}"
    pod = site.running("a", "exec sleep 999", context % "no-mkdir", "nodeName: node-1")
    assert site.exec("a", "mkdir /x 2>&- || cat /proc/1/oom_score_adj") == "1000"
    top, parent = Path("/sys/fs/cgroup"), f"kubepods/pod{pod['metadata']['uid']}"
    cgroups = [*top.glob(parent), *top.glob(f"*/{parent}")]
    assert cgroups
    site.cluster.run(site.client.delete, "pods", "a", site.namespace)
    site.comes(lambda: list(filter(Path.exists, cgroups)), [])
    site.pod("b", "true", context % "missing", "nodeName: node-1")
    refused = site.wait("pod/b", lambda pod: "CreateContainerError" in str(pod["status"]))
    assert "seccomp/missing" in str(refused["status"])


def test_it_is_whom_it_says(site: Site) -> None:
    if not site.mode.startswith("process"):
        site.needs_root()
    context = "securityContext: {runAsUser: 1234, runAsGroup: 56, runAsNonRoot: true}"
    script = "id -u; id -g; touch /v/x /tmp/x; wc -c /var/run/secrets/*/*/namespace > /dev/null"
    assert (
        site.says(script, f"{context}, {VOLUME}", "volumes: [{name: v, emptyDir: {}}]") == "1234 56"
    )


def test_its_volumes_belong_to_its_group(site: Site) -> None:
    site.needs_root()
    site.make("Secret", "s", "stringData: {k: text}")
    spec = """securityContext: {runAsUser: 5, runAsGroup: 6, fsGroup: 7, supplementalGroups: [8]},
        volumes: [{name: v, secret: {secretName: s, defaultMode: 0400}}]"""
    assert site.says("id -G; stat -Lc '%a %g' /v/k; cat /v/k", VOLUME, spec) == "6 7 8 440 7 text"


def test_a_mount_reaches_those_who_ask_from_one_that_may(site: Site) -> None:
    site.needs_root()
    mighty = "securityContext: {privileged: true}, " + VOLUME.replace(
        "/v", "/v, mountPropagation: %s"
    )
    ways = {"d": "Bidirectional", "e": "HostToContainer", "f": "None"}
    others = (box(name, "exec sleep 999", mighty % way) for name, way in ways.items())
    volume = "volumes: [{name: v, emptyDir: {}}]"
    site.running("a", "exec sleep 999", mighty % "HostToContainer", volume, *others)
    for name in ways:
        script = (
            f"cd /v; mkdir {name}; mount -t tmpfs {site.namespace} {name}; echo {name} >{name}/x"
        )
        assert site.exec("a", script, name) == ""
    assert [site.exec("a", "cat /v/*/x", each) for each in "cdef"] == ["d", "d", "d e", "f"]
    assert (f"\n{site.namespace} " in Path("/proc/mounts").read_text()) == ("cri" in site.mode)
    assert site.exec("a", "umount /v/d", "d") + site.exec("a", "ls /v/d") == ""


def test_the_root_of_a_node_has_no_file_of_the_machine_but_its_extra_mounts(
    site: Site, tmp_path: Path
) -> None:
    (tmp_path / "shared").write_text("shared")
    mounts = "volumeMounts: [{name: h, mountPath: /h}, {name: r, mountPath: /r, readOnly: true}]"
    spec = (
        "hostPID: true, volumes: [{name: h, hostPath: {path: /}}, {name: r, hostPath: {path: /}}]"
    )
    script = f"""ls /h{__file__} 2>&- || echo none; cat /r{tmp_path}/shared; echo;
        touch /r{tmp_path}/new 2>&- || echo read-only; echo own >/h/mnt/file; cat /r/mnt/file;
        echo pid $$$$"""
    assert site.says(script, mounts, spec) == "none shared read-only own pid 1"


def test_a_mount_that_is_left_behind_loses_nothing(site: Site, tmp_path: Path) -> None:
    site.needs_root()
    (kept := tmp_path / "kept").touch()
    mounts = """securityContext: {privileged: true}, volumeMounts: [
        {name: v, mountPath: /v, mountPropagation: Bidirectional},
        {name: h, mountPath: /h, mountPropagation: Bidirectional}]"""
    spec = f"volumes: [{{name: v, emptyDir: {{}}}}, {{name: h, hostPath: {{path: {tmp_path}}}}}]"
    pod = site.running("a", "exec sleep 999", mounts, spec)
    assert site.exec("a", "mkdir '/v/a b'; mount --bind /h '/v/a b'; ls /v/*") == "kept"
    site.cluster.delete("pods", "a", site.namespace)
    site.wait("pod/a", "delete")
    assert kept.exists()
    if "cri" in site.mode:
        (left,) = site.cluster.cluster._run.resources.files.glob(
            f"nodes/*/pods/{pod['metadata']['uid']}"
        )
        subprocess.run(["umount", left / "volumes/v/a b"], check=True)
        # The kubelet sweeps once more when it sees that the pod is gone, which may be right now.
        remove_tree(left)
    else:
        site.comes(lambda: "out of the pod" in str(site.events("NotEnforced")), True)


@pytest.mark.only_with("cri")
def test_a_sandbox_that_dies_is_made_anew(site: Site) -> None:
    first = orjson.dumps(box("i", "echo x >> /v/runs", VOLUME)).decode()
    spec = (
        f"restartPolicy: Always, initContainers: [{first}], volumes: [{{name: v, emptyDir: {{}}}}]"
    )
    address = site.running("a", "exec sleep 999", VOLUME, spec)["status"]["podIP"]
    site.running("once")
    for each in psutil.process_iter(["cmdline"]):
        if each.info["cmdline"] == ["/bin/sleep", "9999"]:
            each.kill()
    assert site.ended("once")["exitCode"] == 137
    site.wait("pod/a", "jsonpath={.status.containerStatuses[0].restartCount}=1")
    status = site.wait("pod/a", "Ready")["status"]
    assert status["podIP"] != address
    assert status["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 137
    assert (site.exec("a", "cat /v/runs"), len(site.events("SandboxChanged"))) == ("x x", 1)


def test_an_injected_fault_kills_it_with_the_given_reason(site: Site) -> None:
    faults = site.cluster.faults
    for name in ("exit", "oom"):
        site.running(name)
    faults.container_exit(f"pod/{site.namespace}/exit", 3)
    faults.oom_kill(f"pod/{site.namespace}/oom")
    ends = [(end["exitCode"], end["reason"]) for end in map(site.ended, ("exit", "oom"))]
    assert ends == [(3, "Error"), (137, "OOMKilled")]


def test_root_is_refused_where_it_says_so_and_what_it_does_not_get_is_said(site: Site) -> None:
    site.pod(
        "a",
        "true",
        "securityContext: {runAsUser: 0, runAsNonRoot: true, seLinuxOptions: {user: u}}",
    )
    site.comes(
        lambda: site.events("Failed"), ["Error: container's runAsUser breaks non-root policy"]
    )
    site.comes(lambda: site.events("NotEnforced"), ["this node does not enforce seLinuxOptions"])


def test_a_capability_over_the_network_works_or_is_said_not_to(site: Site) -> None:
    asked = "securityContext: {runAsUser: 0, capabilities: {add: [NET_ADMIN]}}"
    # It changes nothing, but only who may change it is let to.
    if site.says("ip link set lo mtu $(cat /sys/class/net/lo/mtu) && echo may", asked) != "may":
        site.comes(lambda: "added capabilities" in str(site.events("NotEnforced")), True)


def test_it_is_killed_above_its_memory_unless_it_is_given_more(site: Site) -> None:
    site.needs_root()
    limit, greedy = (
        "resources: {limits: {memory: 64Mi}}",
        "dd if=/dev/zero of=/dev/null bs=100M count=1",
    )
    site.pod("a", f"exec {greedy}", limit)
    ended = site.ended("a")
    if not find_parents():
        pytest.skip("this machine gives no cgroups")
    # containerd 1.6 may hear of the end before it hears of the reason.
    assert (ended["exitCode"], ended["reason"] == "OOMKilled" or "cri" in site.mode) == (137, True)
    site.running("b", "exec sleep 999", limit)
    more = "spec: {containers: [{name: c, resources: {limits: {memory: 256Mi}}}]}"
    site.patch("pods", "b", more, type="strategic", subresource="resize")
    site.wait("pod/b", "jsonpath={.status.containerStatuses[0].resources.limits.memory}=256Mi")
    assert site.exec("b", f"{greedy} 2>/dev/null && echo lives") == "lives"


def test_it_is_probed_talked_to_and_asked_to_end(site: Site, tmp_path: Path) -> None:
    probe = "readinessProbe: {exec: {command: [cat, /tmp/x]}, periodSeconds: 1, timeoutSeconds: 60}"
    script = "trap 'exit 7' TERM; touch /tmp/x; sleep 999 & wait"
    site.running("a", script, probe, "terminationGracePeriodSeconds: 100")
    command = ["sh", "-c", "timeout 60 cat >&2 && exit 4"]
    done = site.cluster.run(site.client.pod("a", site.namespace).exec, command, stdin=b"hello\n")
    assert (done.returncode, done.stdout, done.stderr) == (4, b"", b"hello\n")
    if site.mode.startswith("cri"):
        with pytest.raises(StatusError, match=r"^[^:]*: error executing [^:]*: failed to exec"):
            site.cluster.run(site.client.pod("a", site.namespace).exec, ["nothing"])
    config = site.cluster.write_kubeconfig(tmp_path / "config")
    kubectl = [
        KUBECTL,
        "--kubeconfig",
        config,
        "--cache-dir",
        tmp_path,
    ]
    ours, its = os.openpty()
    with open(ours), open(its):
        asked = ("-n", site.namespace, "exec", "-it", "a", "--", "sh", "-c", "test -t 0 && exit 5")
        assert subprocess.call([*kubectl, *asked], stdin=its, stdout=its) == 5, os.read(ours, 999)
    site.patch("pods", "a", "metadata: {finalizers: [a.b/c]}")
    site.cluster.delete("pods", "a", site.namespace)
    assert site.ended("a")["exitCode"] == 7


def test_a_program_attaches_to_it_and_connects_to_its_port(site: Site) -> None:
    script = "echo page > /tmp/p; httpd -p $POD_IP:8080 -h /tmp; while read x; do echo $x$x; done"
    site.running(
        "a", script, "stdin: true, readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}"
    )

    async def talk() -> None:
        async with site.client.pod("a", site.namespace).attach(stdin=True) as stream:
            await stream.send(b"a\n")
            assert (await stream.receive(), stream.source) == (b"aa\n", "stdout")
        async with site.client.pod("a", site.namespace).port_forward(8080) as stream:
            await stream.send(b"GET /p HTTP/1.0\r\n\r\n")
            assert b"".join([each async for each in stream]).endswith(b"page\n")
        with pytest.raises(StatusError, match="error forwarding port 1:"):
            async with site.client.pod("a", site.namespace).port_forward(1) as stream:
                await stream.receive()

    site.cluster.run(talk)


@pytest.mark.only_with("cri", "namespaces")
def test_a_port_is_forwarded_to_its_own_loopback(site: Site) -> None:
    probe = "readinessProbe: {exec: {command: [busybox, test, -e, /tmp/p]}, periodSeconds: 1}"
    script = "httpd -p 127.0.0.1:8080 -h /tmp; seq 200000 >/tmp/q; mv /tmp/q /tmp/p; exec sleep 999"
    site.running("a", script, probe)

    async def fetch() -> bytes:
        async with site.client.pod("a", site.namespace).port_forward(8080) as stream:
            await stream.send(b"GET /p HTTP/1.0\r\n\r\n")
            return b"".join([each async for each in stream])

    page = site.cluster.run(fetch).partition(b"\r\n\r\n")[2]
    assert list(map(int, page.split())) == list(range(1, 200_001))


def test_its_input_ends_with_who_attached_only_if_it_says_so(site: Site) -> None:
    for name, once in (("open", "false"), ("once", "true")):
        site.running(name, "cat; echo ended", f"stdin: true, stdinOnce: {once}")

    async def say(name: str, line: bytes) -> None:
        async with site.client.pod(name, site.namespace).attach(stdin=True) as stream:
            await stream.send(line)
            assert await stream.receive() == line
            await stream.send_eof()
            async for _ in stream:
                pass

    for name, line in (("open", b"a\n"), ("open", b"b\n"), ("once", b"c\n")):
        site.cluster.run(say, name, line)
    site.ended("once")
    assert (site.log("open"), site.log("once")) == ("a b", "c ended")


def test_a_command_gets_its_input_after_its_client_has_disconnected(site: Site) -> None:
    site.running("a")
    expected = {}
    for way in WAYS:
        # A terminal gets no EOF. It echoes, so a closed socket would reset a large transfer.
        for tty, lines, end in ((False, 100_000, " eof"), (True, 100, "")):
            file = f"/tmp/{way}-{tty}"
            script = f"{GATE}; cat >{file}; echo eof >{file}.end"
            send_and_leave(site, way, "a", LINE * lines, ["busybox", "sh", "-c", script], tty=tty)
            expected[file] = f"{len(LINE) * lines}{end}"
    site.exec("a", "touch /tmp/go")
    for file, result in expected.items():
        site.comes(partial(site.exec, "a", f"wc -c <{file}; cat {file}.end 2>&-"), result)


def test_a_command_without_a_client_blocks_in_its_output_and_ends_with_its_container(
    site: Site,
) -> None:
    def writers() -> list[psutil.Process]:
        found = psutil.process_iter(["cmdline"])
        return [each for each in found if (each.info["cmdline"] or [])[1:] == ["yes", marker]]

    marker = f"{site.namespace}-{os.getpid()}"
    site.running("a", "until [ -e /tmp/end ]; do sleep 0.1; done")
    for tty in (False, True):
        command = ["busybox", "sh", "-c", f"{GATE}; exec busybox env -i busybox yes {marker}"]
        send_and_leave(site, "websocket-close", "a", b"", command, tty=tty)
    site.exec("a", "touch /tmp/go")
    site.comes(lambda: [each.status() for each in writers()], ["sleeping"] * 2)
    with suppress(StatusError):
        site.exec("a", "touch /tmp/end")
    assert site.ended("a")["exitCode"] == 0
    site.comes(writers, [])


@pytest.mark.parametrize(
    ("once", "tty", "end"), [(True, False, " eof"), (False, False, ""), (True, True, "")]
)
def test_attached_input_arrives_after_a_disconnect_and_ends_only_a_stdin_once_pipe(
    site: Site, once: bool, tty: bool, end: str
) -> None:
    script = f"{GATE}; cat >/tmp/input; echo eof >/tmp/end; exec sleep 999"
    site.running("a", script, f"stdin: true, stdinOnce: {once}, tty: {tty}")
    data = LINE * (100 if tty else 100_000)
    send_and_leave(site, "websocket-close", "a", data, tty=tty)
    site.exec("a", "touch /tmp/go")
    look = partial(site.exec, "a", "wc -c </tmp/input; cat /tmp/end 2>&-")
    site.comes(look, f"{len(data)}{end}")
    assert look() == f"{len(data)}{end}"


def test_an_attached_client_without_stdin_leaves_a_stdin_once_pipe_open(site: Site) -> None:
    site.running("a", "cat", "stdin: true, stdinOnce: true")

    async def attach_twice() -> bytes:
        async with site.client.pod("a", site.namespace).attach():
            pass
        async with site.client.pod("a", site.namespace).attach(stdin=True) as stream:
            await stream.send(LINE)
            return await stream.receive()

    assert site.cluster.run(attach_twice) == LINE


def test_an_image_brings_its_program_user_directory_and_environment(site: Site) -> None:
    site.needs_root()
    spec = ""
    if site.mode.startswith("process"):
        if not shutil.which("runc"):
            pytest.skip("there is no runc")
        site.make("RuntimeClass", "real", "handler: runc")
        spec = "runtimeClassName: real"
    assert site.says("", f"image: '{IMAGE}-own', command: null", spec) == "7:8 b /w"
    site.pod("a", "", "image: '127.0.0.1:1/none:1'", spec)
    site.wait("pod/a", lambda pod: "onnection refused" in str(pod["status"]))


def test_an_image_is_a_volume_that_nobody_changes(site: Site) -> None:
    spec = f"volumes: [{{name: v, image: {{reference: '{IMAGE}'}}}}]"
    site.pod("a", "true", VOLUME.replace("/v", "/v, subPath: none"), spec)
    refusal = "image volumes are not supported" if "cri" in site.mode else 'has no "none"'
    site.wait("pod/a", lambda pod: refusal in str(pod["status"]))
    if "cri" not in site.mode:
        mounts = VOLUME.replace("[", "[{name: v, mountPath: /part, subPath: etc}, ")
        script = "ls /v /part; touch /v/x /part/x 2>&1 | grep -c Read-only"
        assert site.says(script, mounts, spec) == "/part: passwd /v: bin etc tmp 2"


def test_a_service_leads_to_it_from_this_machine_and_from_pods_that_know_names(site: Site) -> None:
    script = "echo hello > /tmp/index.html; exec httpd -f -p $POD_IP:8080 -h /tmp"
    site.running("a", script, "readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}")
    spec = "spec: {type: LoadBalancer, selector: {app: a}, ports: [{port: 8080}]}"
    site.make("Service", "s", spec)
    service = site.wait("service/s", "jsonpath={.status.loadBalancer.ingress}")
    address = service["status"]["loadBalancer"]["ingress"][0]["ip"]
    site.comes(lambda: subprocess.getoutput(f"busybox wget -Y off -qO- {address}:8080"), "hello")
    site.running("b")
    site.running("host", "exec sleep 999", "", "hostNetwork: true")
    for who in ("a", "b", "host"):
        for where in (service["spec"]["clusterIP"], address):
            site.comes(partial(site.fetch, who, f"{where}:8080"), "hello")
    with site.https() as api:
        assert api.get(f"/api/v1/namespaces/{site.namespace}/pods/a:8080/proxy/").text == "hello\n"
    if "loopback" in site.mode:
        site.needs_root()
    name = f"s.{site.namespace}.svc.cluster.local"
    site.comes(lambda: service["spec"]["clusterIP"] in site.exec("b", f"nslookup {name}"), True)
    assert site.exec("b", "nc $KUBERNETES_SERVICE_HOST 443 -e echo -n; echo $?") == "0"
    assert site.exec("b", "grep b$ /etc/hosts").split()[0] == site.exec("b", "echo $POD_IP")


def test_nodes_tell_a_load_balancer_where_it_is(site: Site) -> None:
    site.running("a", "exec sleep 999", "", "nodeName: node-1, hostNetwork: true")
    spec = """type: LoadBalancer, externalTrafficPolicy: Local, selector: {app: a},
        ports: [{port: 8080, protocol: SCTP}]"""
    port = site.make("Service", "s", f"spec: {{{spec}}}")["spec"]["healthCheckNodePort"]

    def said(node: int, words: str) -> bool:
        return words in site.exec("a", f"wget -qO- {node_address(site, node)}:{port}/healthz")

    site.comes(lambda: said(1, '"localEndpoints":1') and said(2, " 503 "), True)
    site.comes(lambda: "SCTP is supported only" in str(site.events("PortNotOpened")), True)
    site.patch("services", "s", "spec: {externalTrafficPolicy: Cluster}")
    site.comes(lambda: said(1, "refused"), True)


def test_what_cannot_start_says_why_and_what_is_large_or_deep_does_no_harm(site: Site) -> None:
    site.pod("a", "", "command: [nope]")
    ended = site.ended("a")
    assert (ended["exitCode"], ended["reason"], "nope" in ended["message"]) == (
        128,
        "StartError",
        True,
    )
    site.make("ConfigMap", "m", data=dict.fromkeys("ABC", "x" * 80_000))
    site.pod(
        "b",
        f"mkdir -p /v/{'a/' * 1100} && echo ${{#C}}",
        f"{VOLUME}, envFrom: [{{configMapRef: {{name: m}}}}]",
        "volumes: [{name: v, emptyDir: {}}]",
    )
    assert (site.ended("b")["exitCode"], site.log("b")) == (0, "80000")


@pytest.mark.only_with("namespaces")
def test_many_rules_reach_the_kernel(site: Site) -> None:
    ports = [{"name": f"p{n}", "port": n, "targetPort": 80} for n in range(1, 101)]
    blocks = [{"ipBlock": {"cidr": f"{n}.0.0.0/8"}} for n in range(201, 241)]
    site.make(
        "NetworkPolicy",
        "p",
        spec={"ingress": [{"from": blocks, "ports": [{"port": n} for n in range(71, 81)]}]},
    )
    for number in range(7):
        site.make("Service", f"s{number}", spec={"selector": {"app": "a"}, "ports": ports})
    site.serving("a", 1)
    site.cluster.faults.crash("proxy/node-2")
    site.serving("b", 2)
    site.comes(lambda: site.fetch("b", "s4:100"), "a")


def test_the_demos_application_runs(site: Site) -> None:
    site.cluster.run(
        site.client.apply, Path(__file__).parents[3] / "examples/web", namespace=site.namespace
    )
    site.wait("deployment/web", "Available")
    page = ApiRequest("GET", f"/apis/metrics.k8s.io/v1beta1/namespaces/{site.namespace}/pods")
    site.comes(lambda: b"memory" in bytes(site.cluster.run(site.client.raw, page).body), True)
    site.patch("deployments", "web", "spec: {replicas: 0}")
    site.wait("deployment/web", lambda web: not web["status"].get("replicas"))


def test_a_probe_whose_program_is_missing_errors_and_one_that_exits_fails(site: Site) -> None:
    timing = "periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 1"
    probes = f"""livenessProbe: {{exec: {{command: [no-such-checker]}}, {timing}}},
        readinessProbe: {{exec: {{command: [busybox, sh, -c, 'echo $(A); exit 126']}}, {timing}}}"""
    site.pod("a", "exec sleep 999", f"{probes}, env: [{{name: A, value: b}}]")
    site.comes(lambda: len({text[:9] for text in site.events("Unhealthy")}), 2)
    errored, *_, failed = sorted(site.events("Unhealthy"))
    assert errored.startswith("Liveness probe errored and resulted in unknown state: ")
    assert "no-such-checker" in errored
    assert (failed, site.events("Killing")) == ("Readiness probe failed: b\n", [])


def test_its_environment_holds_bytes_and_its_status_names_its_user(site: Site) -> None:
    site.make("Secret", "s", "data: {KEY: a//+gHo=}")
    site.make("ConfigMap", "m", "data: {TEXT: é}, binaryData: {BINARY: AAAA}")
    sources = "envFrom: [{secretRef: {name: s}}, {configMapRef: {name: m}}]"
    env = "env: [{name: A, valueFrom: {secretKeyRef: {name: s, key: KEY}}}, {name: B, value: $(A)}]"
    show = 'printf %s "$KEY$A$B$TEXT$BINARY" | od -v -An -tx1'
    script = "printf %s '$(A)' | od -v -An -tx1; exec sleep 999"
    pod = site.running("a", script, f"{sources}, {env}")
    # An OCI bundle is JSON.
    key = b"k\xff\xfe\x80z" if site.mode.startswith("process") else "k\ufffd\ufffd\ufffdz".encode()
    assert bytes.fromhex(site.exec("a", show)) == 3 * key + "é".encode()
    site.comes(lambda: bytes.fromhex(site.log("a")), key)
    reported = pod["status"]["containerStatuses"][0].get("user")
    if reported or not site.mode.startswith("cri"):
        user = reported["linux"]
        assert site.exec("a", "id -u; id -g") == f"{user['uid']} {user['gid']}"
        assert user["supplementalGroups"] == [user["gid"]]


def test_a_nul_in_its_environment_is_a_start_error(site: Site) -> None:
    site.make("Secret", "s", "data: {KEY: aHVzaABodXNo}")
    site.pod("a", "true", "envFrom: [{secretRef: {name: s}}]")
    ended = site.ended("a")
    assert (ended["reason"], ended["exitCode"]) == ("StartError", 128)
    if not site.mode.startswith("cri"):
        text = r'invalid environment variable "KEY": value contains nul byte (\x00)'
        assert ended["message"] == text


@once_per_engine
def test_a_node_that_runs_images_lists_them(site: Site) -> None:
    def sizes() -> dict[str, int]:
        listed = site.cluster.get("nodes", "node-1")["status"].get("images", ())
        return {name: each["sizeBytes"] for each in listed for name in each["names"]}

    site.comes(lambda: sizes().get(IMAGE, 0) > 100_000, not site.mode.startswith("process"))


@once_per_engine
def test_who_writes_more_than_he_may_is_evicted_and_his_files_go(site: Site) -> None:
    within = site.running("within", FILL % "/v/f", f"{VOLUME}, {LIMIT % '4Mi'}", EMPTY % "4Mi")
    site.pod("volume", FILL % "/v/f", VOLUME, EMPTY % "1Mi")
    site.pod("root", FILL % "/tmp/f", LIMIT % "1Mi")
    for name, said in (("volume", 'volume "v" exceeds'), ("root", "limit of containers 1Mi")):
        status = site.wait(f"pod/{name}", "jsonpath={.status.reason}=Evicted")["status"]
        assert said in status["message"]
        assert "DisruptionTarget" not in str(status["conditions"])
    files = site.cluster.cluster._run.resources.files
    site.comes(lambda: [e.name for e in files.glob("nodes/*/pods/*")], [within["metadata"]["uid"]])
    assert (site.get("pods", "within")["status"]["phase"], site.events("NotEnforced")) == (
        "Running",
        [],
    )
    assert site.get("pods", "root")["status"]["containerStatuses"][0]["state"]["terminated"]


@once_per_engine
def test_a_token_is_for_the_one_user_of_a_pod_alone(site: Site) -> None:
    if not site.mode.startswith("process"):
        site.needs_root()
    token = "/var/run/secrets/kubernetes.io/serviceaccount/token"
    script = f"stat -Lc '%a %u' {token}; head -c 2 {token}"
    assert site.says(script, "securityContext: {runAsUser: 5}") == "600 5 ey"
