"""Faults that are ordered by the command line, as the real kubectl meets them."""

from pathlib import Path

import orjson
import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from tests.kubectl.conftest import Kubectl

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]


def chaos(kubectl: Kubectl, *arguments: str) -> tuple[int, str]:
    """Run ``kube-actors chaos api``; return its exit code and all that it says."""
    given = ["chaos", "api", *arguments, "--kubeconfig", str(kubectl.kubeconfig)]
    done = CliRunner().invoke(main, given)
    return done.exit_code, done.output


def test_an_answer_is_lost_listed_and_healed(kubectl: Kubectl) -> None:
    rule = ("--in", kubectl.namespace, "--verb", "create", "--rule", "night")
    assert chaos(kubectl, "add", "lose-answer", *rule) == (0, "rule night added\n")
    assert "stream error" in kubectl.fails("create", "configmap", "a")
    assert kubectl.json("get", "configmap", "a")["metadata"]["name"] == "a"
    code, listed = chaos(kubectl, "list")
    assert code == 0
    assert f"create configmaps {kubectl.namespace}/a (kubernetes-admin kubectl/" in listed
    assert chaos(kubectl, "heal", "night") == (0, "night healed\n")
    kubectl("create", "configmap", "b")
    assert orjson.loads(chaos(kubectl, "list", "-o", "json")[1])["rules"] == []


def test_rules_come_from_a_file_and_strike_a_watch(kubectl: Kubectl, tmp_path: Path) -> None:
    file = tmp_path / "rules.yaml"
    here = f"namespaces: [{kubectl.namespace}]"
    file.write_text(
        f"- {{fault: status, code: 503, {here}, verbs: [get], times: 1}}\n"
        f"- {{fault: drop-event, beyond: true, {here}, names: [unseen]}}\n"
    )
    code, said = chaos(kubectl, "add", "-f", str(file))
    assert (code, len(said.splitlines())) == (0, 2)
    assert "ServiceUnavailable" in kubectl.fails("get", "configmap", "kube-root-ca.crt")
    kubectl("create", "configmap", "unseen")
    kubectl("create", "configmap", "seen")
    with kubectl.start("get", "configmap", "-w", "-o", "name") as watching:
        assert watching.stdout is not None
        first = [watching.stdout.readline() for _ in range(3)]
        kubectl("delete", "configmap", "unseen", "seen")
        heard = watching.stdout.readline()
        watching.kill()
    assert "configmap/unseen\n" in first
    assert heard == "configmap/seen\n"
    assert chaos(kubectl, "heal")[0] == 0


@pytest.mark.parametrize(
    ("given", "line"),
    [
        (("add",), "specify a FAULT and its options, or -f with a file of rules"),
        (("add", "explode"), "add[0].fault: expected one of status, delay, "),
        (("add", "drop-event"), "beyond: drop-event violates Kubernetes' guarantees"),
        (("add", "delay", "--code", "500"), "add[0].code: delay has no such parameter"),
        (("heal", "nobody"), "there is no rule 'nobody'"),
    ],
)
def test_what_means_nothing_is_refused_in_one_line(
    kubectl: Kubectl, given: tuple[str, ...], line: str
) -> None:
    code, said = chaos(kubectl, *given)
    assert (code, len(said.splitlines())) == (2, 1)
    assert line in said
