"""What an operator gets when it starts, a failure to start, and steps that wait."""

import sys
from pathlib import Path

import pytest

from kube_actors.client import objects_of
from kube_actors.operators import Command, InvalidTest, OperatorTest, run_once, search
from tests.operators.deployment.test_pod import as_process
from tests.operators.scripts import ORDER, QUICK, script
from tests.operators.widgets import CRD, widget

WITH_CERTIFICATE = """
import base64, re, tempfile
config = open(os.path.expanduser("~/.kube/config")).read()
assert config == open(os.environ["KUBECONFIG"]).read()
user = dict(re.findall(r"(client-[a-z]+-data): (.+)", config))
HEADERS.clear()
try:
    api(MAPS)
except OSError as error:
    print("anonymous:", error.code in (401, 403))
with tempfile.NamedTemporaryFile(buffering=0) as file:
    for part in ("certificate", "key"):
        file.write(base64.b64decode(user[f"client-{part}-data"]))
    TLS.load_cert_chain(file.name)
api(MAPS)
time.sleep(999)
"""


@pytest.mark.system
@pytest.mark.parametrize("real_time", [False, True])
def test_the_operator_sees_the_test_kubeconfig_in_place_of_the_users_kubeconfig(
    tmp_path: Path, own_clusters: Path, real_time: bool
) -> None:
    user_config = own_clusters / ".kube" / "config"
    user_config.parent.mkdir()
    user_config.write_text("production")
    operator = script(tmp_path, WITH_CERTIFICATE)
    if real_time:
        as_process()  # Skips the test on a machine without namespaces.
        operator = Command([sys.executable, tmp_path / "main.py"])
    record = run_once(OperatorTest(operator, **QUICK), 0)
    assert (record.log, user_config.read_text()) == ("anonymous: True\n", "production")
    last = record.lines[-1]
    assert (last.user, last.code) == ("system:serviceaccount:default:operator", 200)


@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        pytest.param("import not_installed", "--interpreter", marks=pytest.mark.system),
        pytest.param(
            "api(MAPS); time.sleep(3); os.environ['SHOP_URL']",
            "--env NAME=VALUE",
            marks=pytest.mark.system,
        ),
        ("api(MAPS + '/settings')", "`get configmaps default/settings` finds nothing"),
    ],
)
@pytest.mark.usefixtures("no_workloads")
def test_a_failure_to_start_is_a_setup_error_with_a_remedy(
    folder: Path, text: str, remedy: str
) -> None:
    with pytest.raises(InvalidTest, match=f"(?s)does not start.*\nremedy: .*{remedy}"):
        search(OperatorTest(script(folder, text), steps=[ORDER], **QUICK))


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_crash_loop_that_a_step_causes_is_a_finding(folder: Path) -> None:
    text = """
    if not next(polls()):
        api(MAPS, {"metadata": {"name": "certificate"}}), exit("restarting once, to use it")
    for names in polls():
        assert "order" not in names
    """
    program = script(folder, text)
    verdict = search(OperatorTest(program, steps=[ORDER], **QUICK))
    assert [finding.invariant for finding in verdict.findings] == ["alive"]


def test_custom_resources_in_the_setup_are_created_once_the_operator_installs_their_crd(
    folder: Path,
) -> None:
    text = f"""
    api(MAPS), time.sleep(5)
    api("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {objects_of(CRD)[0]})
    time.sleep(999)
    """
    record = run_once(OperatorTest(script(folder, text), setup=[widget(size=1)], **QUICK), 0)
    assert [key.name for key in record.end if key.resource == "widgets"] == ["one"]


@pytest.mark.system
@pytest.mark.parametrize(
    ("step", "violated"),
    [("wait 20s", []), ("wait configmap/late create", []), ("wait cm/other create", ["expect"])],
)
@pytest.mark.usefixtures("no_workloads")
def test_wait_step_blocks_until_its_duration_or_condition(
    folder: Path, step: str, violated: list[str]
) -> None:
    text = "api(MAPS), time.sleep(20), api(MAPS, {'metadata': {'name': 'late'}}), time.sleep(999)"
    test = OperatorTest(script(folder, text), steps=[step, "delete configmap/late"], **QUICK)
    assert list(run_once(test, 0).symptoms) == violated


@pytest.mark.parametrize("step", ["wait", "wait -1", "wait soon", "wait 999h", "wait pod/a -n b"])
def test_a_malformed_wait_step_is_rejected(folder: Path, step: str) -> None:
    with pytest.raises(InvalidTest, match="expected 'wait DURATION'"):
        OperatorTest(script(folder, ""), steps=[step])


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_service_account_whose_name_is_too_long_for_a_certificate_uses_its_token(folder):
    name = "node-maintenance-operator-controller-manager"
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}}
    program = script(folder, "api('/api'), time.sleep(999)")
    test = OperatorTest(program, setup=[account], account=f"default/{name}", **QUICK)
    last = run_once(test, 0).lines[-1]
    assert (last.user, last.code) == (f"system:serviceaccount:default:{name}", 200)
