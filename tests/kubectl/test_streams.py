"""Talking to programs in pods with the real kubectl: exec, attach, run -it and cp."""

from pathlib import Path

import pytest

from tests.kubectl.conftest import Kubectl, Up
from tests.kubectl.terminal import Terminal

pytestmark = pytest.mark.system("kubectl")


@pytest.fixture(autouse=True, params=["websocket", "spdy"])
def protocol(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECTL_REMOTE_COMMAND_WEBSOCKETS", str(request.param != "spdy").lower())


TALKER = """
apiVersion: v1
kind: ConfigMap
metadata: {name: notes}
data: {greeting: good morning}
---
apiVersion: v1
kind: Pod
metadata: {name: talker}
spec:
  terminationGracePeriodSeconds: 1
  restartPolicy: Never
  volumes: [{name: notes, configMap: {name: notes}}]
  containers:
  - name: main
    image: busybox
    workingDir: /talk
    env: [{name: COLOUR, value: green}]
    volumeMounts: [{name: notes, mountPath: /talk/notes}]
    stdin: true
    command:
    - sh
    - -c
    - while read -r line; do echo "heard $line"; done
  - name: side
    image: busybox
    command: [sleep, "1000"]
  - name: brief
    image: busybox
    stdin: true
    command: [sh, -c, "read -r code; exit $code"]
"""
NO_SHELLS = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-shells}
spec:
  policyName: no-shells
  validationActions: [Deny]
  matchResources: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %(here)s}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: polite}
spec:
  policyName: polite
  matchResources: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %(here)s}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: polite}
spec:
  reinvocationPolicy: Never
  matchConstraints: {resourceRules: [%(rule)s]}
  matchConditions: [{name: rude, expression: "object.command == ['echo', 'rude']"}]
  mutations:
  - patchType: JSONPatch
    jsonPatch: {expression: '[JSONPatch{op: "replace", path: "/command/1", value: "polite"}]'}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-shells}
spec:
  matchConstraints: {resourceRules: [%(rule)s]}
  validations:
  - expression: "object.kind == 'PodExecOptions' && !('sh' in object.command)"
    message: no shells here
"""
RULE = '{apiGroups: [""], apiVersions: [v1], operations: [CONNECT], resources: [pods/exec]}'


@pytest.fixture(scope="module")
def talker(up: Up, tmp_path_factory: pytest.TempPathFactory) -> Kubectl:
    """One pod for all tests here, in a namespace of its own."""
    # A worker that steals tests may come to this module twice.
    namespace = tmp_path_factory.mktemp("talks").name
    Kubectl(up.kubeconfig)("create", "namespace", namespace)
    kubectl = Kubectl(up.kubeconfig, namespace)
    kubectl.prepare(TALKER)
    kubectl("wait", "--for=condition=Ready", "pod/talker", "--timeout=120s")
    return kubectl


def test_a_command_runs_where_its_container_does(talker: Kubectl) -> None:
    script = "echo $COLOUR; cat notes/greeting; echo; echo oh >&2; exit 3"
    done = talker.run("exec", "talker", "-c", "main", "--", "sh", "-c", script)
    assert (done.returncode, done.stdout) == (3, "green\ngood morning\n")
    assert done.stderr == "oh\ncommand terminated with exit code 3\n"
    assert talker("exec", "-i", "talker", "--", "cat", stdin="typed") == "typed"
    much = talker("exec", "-i", "talker", "--", "cat", stdin="0123456789abcde\n" * 100_000)
    assert len(much) == 1_600_000


def test_what_cannot_be_run_is_refused_in_kubernetes_words(talker: Kubectl) -> None:
    missing = talker.fails("exec", "talker", "-c", "main", "--", "nothere")
    assert 'exec: "nothere": executable file not found in $PATH' in missing
    assert "container none is not valid for pod talker" in talker.fails(
        "exec", "talker", "-c", "none", "--", "true"
    )
    assert 'pods "nobody" not found' in talker.fails("exec", "nobody", "--", "true")
    talker.run("attach", "-i", "talker", "-c", "brief", stdin="4\n")
    code = 'jsonpath={.status.containerStatuses[?(@.name=="brief")].state.terminated.exitCode}=4'
    talker("wait", "pod/talker", f"--for={code}", "--timeout=120s")
    ended = talker.fails("exec", "talker", "-c", "brief", "--", "true")
    assert 'container not found ("brief")' in ended  # The prefix depends on kubectl's version.


def test_a_terminal_knows_its_size_and_new_ones(talker: Kubectl) -> None:
    with Terminal(talker, "exec", "-it", "talker", "-c", "main", "--", "sh", columns=99) as seen:
        # What is typed is shown as well, so sums tell answers from questions.
        # The first size has a stream of its own, so it may arrive after the input.
        seen.type('while [ "$(stty size)" = "0 0" ]; do sleep 0.1; done; ')
        seen.type("tty; stty size; echo asked $((1+1))\n")
        assert "24 99\r\n" in seen.until("asked 2")
        seen.resize(111, 33)
        seen.type('until [ "$(stty size)" = "33 111" ]; do sleep 0.1; done; echo grown $((1+2))\n')
        seen.until("grown 3")
        seen.type("exit 7\n")
        assert seen.ended() == 7


def test_who_attaches_talks_to_the_containers_own_program(talker: Kubectl) -> None:
    with Terminal(talker, "attach", "-i", "talker", "-c", "main") as first:
        first.type("one\n")
        first.until("heard one")
    # Another finds it still listening.
    with Terminal(talker, "attach", "-i", "talker", "-c", "main") as second:
        second.type("two\n")
        second.until("heard two")


def test_run_with_a_terminal_is_a_shell_in_a_pod_of_its_own(kubectl: Kubectl) -> None:
    run = ("run", "shell", "-it", "--rm", "--restart=Never", "--image=any", "--command")
    with Terminal(kubectl, *run, "--", "sh") as seen:
        seen.until("try pressing enter")
        seen.type("echo $((40+2)) $POD_NAME\n")
        seen.until("42 shell")
        seen.type("exit 5\n")
        # A program's exit code is no failure of attach: kubectl would show the whole log again.
        assert "falling back" not in seen.until('pod "shell" deleted')
        assert seen.ended() == 5


def test_files_are_copied_there_and_back(talker: Kubectl, tmp_path: Path) -> None:
    there, back = tmp_path / "there", tmp_path / "back"
    (there / "deep").mkdir(parents=True)
    (there / "deep" / "bytes").write_bytes(bytes(range(256)) * 4000)
    (there / "note").write_text("hello")
    talker("cp", str(there), f"talker:{tmp_path.name}", "-c", "main")
    assert talker("exec", "talker", "-c", "main", "--", "cat", f"{tmp_path.name}/note") == "hello"
    talker("cp", f"talker:{tmp_path.name}", str(back), "-c", "main")
    assert (back / "deep" / "bytes").read_bytes() == (there / "deep" / "bytes").read_bytes()


@pytest.mark.parametrize("protocol", ["websocket"], indirect=True)
def test_who_may_connect_is_for_roles_and_policies(talker: Kubectl) -> None:
    talker("create", "role", "reader", "--verb=get", "--resource=pods,pods/exec")
    talker("create", "rolebinding", "reader", "--role=reader", "--user=reader")
    refused = talker.fails("exec", "--as=reader", "talker", "-c", "main", "--", "true")
    assert 'User "reader" cannot create resource "pods/exec"' in refused

    talker("apply", "-f", "-", stdin=NO_SHELLS % {"here": talker.namespace, "rule": RULE})
    refused = talker.fails("exec", "talker", "-c", "main", "--", "sh")
    assert "denied request: no shells here" in refused
    assert talker("exec", "talker", "-c", "main", "--", "echo", "rude") == "polite\n"
