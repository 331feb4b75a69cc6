"""Discovery hides no error of the operator's manifests, and advises the image if nothing starts."""

import json
from pathlib import Path

import pytest

from kube_actors.campaign.charts import render
from kube_actors.faults import Traced
from kube_actors.operators import read_deployment
from kube_actors.operators.discovery import Candidates, Choice, NotDiscovered, discover
from kube_actors.operators.discovery.defects import Defects
from kube_actors.operators.discovery.inputs import inline
from kube_actors.operators.discovery.installation import missing_access
from kube_actors.operators.discovery.made_up import from_schema, minimal, open_definition
from kube_actors.operators.record.events import Moment
from kube_actors.operators.record.record import OperatorRecord
from tests.operators.discovery.test_discovery import HANDLERS, repository, run, tried
from tests.operators.scripts import manifests
from tests.operators.widgets import CRD, widget

RBAC = "rbac.authorization.k8s.io"
DOCKERFILE = "FROM a\nENV A=1\nCMD python op.py"


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("VIRTUAL_ENV", raising=False)


def core(kind, name, **metadata):
    return inline([minimal("v1", kind, {"name": name, **metadata})])


def roles(*resources):
    """Return the file of roles that allow anything with these resources, and nothing else."""
    binding = manifests({})[1]
    binding["roleRef"]["name"] = "shop"
    rule = {"apiGroups": ["*"], "resources": list(resources), "verbs": ["*"]}
    role = minimal(f"{RBAC}/v1", "ClusterRole", {"name": "shop"}) | {"rules": [rule]}
    return {"deploy/rbac.yaml": f"{json.dumps(role)}\n---\n{json.dumps(binding)}"}


@pytest.mark.parametrize(
    ("option", "value", "container", "is_allowed"),
    [
        ("setup", core("ConfigMap", "settings"), {}, False),
        ("setup", core("Secret", "log"), {}, False),
        ("setup", core("Secret", "login"), {}, True),
        ("setup", core("ConfigMap", "coredns", namespace="kube-system"), {}, True),
        ("setup", inline([open_definition("example.com/v1", "Gadget")]), {}, False),
        ("setup", inline([open_definition("other.example/v1", "Gadget")]), {}, True),
        ("env", "A=1", {}, False),
        ("env", "A=1", {"env": [{"name": "A", "value": ""}]}, True),
        ("env", "A=1", {"envFrom": [{"secretRef": {"name": "login"}}]}, True),
        ("env", "PYTHONPATH=src", {}, True),
        ("arguments", "--port=8080", {}, False),
        ("no-args", True, {"command": ["shop"]}, False),
        ("no-args", True, {}, True),
    ],
)
def test_discovery_generates_inputs_that_a_user_would_supply_but_not_missing_chart_parts(
    option, value, container, is_allowed
):
    repository({"README.md": "kubectl create secret generic login\nThe settings are simple."})
    inputs, choice = Candidates({}).inputs, Choice(option, value, "")
    defects = Defects(read_deployment([*manifests(container), *render(CRD)]), inputs)
    assert defects.allows_option(choice, OperatorRecord(0)) is is_allowed
    assert bool(defects.found) is not is_allowed
    assert Defects(None, inputs).allows_option(choice, OperatorRecord(0))


@pytest.mark.parametrize(
    ("verb", "code", "is_allowed"),
    [("create", 403, False), ("list", 403, False), ("create", 422, False), ("get", 404, True)],
)
def test_discovery_does_not_generate_an_object_that_the_operator_failed_to_create(
    verb, code, is_allowed
):
    record = OperatorRecord(
        0, [Moment(0, 1, Traced(at_s=0, verb=verb, resource="secrets", code=code))]
    )
    defects = Defects(read_deployment(manifests({})), Candidates({}).inputs)
    secret = minimal("v1", "Secret", {"name": "a"})
    assert defects.allows_object(secret, record, of_input=["a"]) is is_allowed


def test_discovery_does_not_supply_a_service_account_or_binding_that_the_chart_forgot():
    workload, binding = manifests({}, serviceAccountName="shop")
    role = minimal(f"{RBAC}/v1", "ClusterRole", {})
    for access in (role, binding):
        assert missing_access(read_deployment([workload, access]), is_example=False) == []


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_discovery_keeps_the_input_that_reveals_a_missing_permission():
    text = """
    while not time.sleep(20):
        for each in api("/apis/example.com/v1/widgets")["items"]:
            try:
                is_small = each["spec"]["size"] == 1
                url = MAPS.replace("configmaps", "secrets") if is_small else MAPS
                api(url, {"metadata": {"name": "a"}})
            except OSError:
                pass
    """
    files = roles("widgets", "configmaps") | {"examples/widget2.yaml": json.dumps(widget(size=20))}
    code, output = tried(text, files)
    assert (code, "--example examples/widget.yaml" in output) == (0, True), output
    assert "the operator's roles do not allow `create secrets`" in output


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
@pytest.mark.parametrize(
    ("start", "defect"),
    [("api(MAPS)", "do not allow `list configmaps`"), ("os.environ['ZONE']", "variable ZONE")],
)
def test_discovery_does_not_drop_defective_manifests_to_make_the_operator_start(start, defect):
    code, output = tried(
        f"{start}, api('/version'), time.sleep(9999)", roles("a"), "--step=wait 1s"
    )
    assert (code, "without a chart" in output) == (2, False), output
    assert defect in output.partition("error: ")[2]
    assert "--from deploy/rbac.yaml --runtime oci --operator-image" in output


@pytest.mark.parametrize(
    ("dockerfile", "build"),
    [
        ("Dockerfile", "-t a/shop:1 ."),
        ("ci/Dockerfile", "-t a/shop:1 -f ci/Dockerfile ."),
        ("a", ""),
    ],
)
def test_discovery_suggests_the_image_if_it_finds_no_program(dockerfile, build):
    repository({dockerfile: "FROM a"}, image="a/shop:1")
    with pytest.raises(NotDiscovered) as caught:
        list(discover({"from": (Path("deploy"),), "namespace": "default"}))
    first = f"docker build {build} && " if build else ""
    assert str(caught.value).endswith(
        f". To test the operator's image a/shop:1 instead: {first}"
        "kube-actors test --from deploy --namespace default --runtime oci --operator-image"
    )


def test_discovery_suggests_the_image_if_the_build_fails():
    repository({"op.py": HANDLERS})
    code, output = run("--build", "false", "--no-sandbox")
    assert (code, "rbac.yaml --runtime oci --operator-image" in output) == (2, True), output


def test_generated_examples_try_past_dates_before_future_dates():
    crd = open_definition("example.com/v1", "Widget")
    spec = {"required": ["at"], "properties": {"at": {"type": "string", "format": "date-time"}}}
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] = {"spec": spec}
    due, later, *_ = (obj["spec"]["at"] for obj in from_schema("example.com/v1", "Widget", crd))
    assert due < "2021" < later


@pytest.mark.parametrize(("name", "expected"), [("op.py", ["A=1"]), ("other.py", [])])
def test_discovery_finds_the_remaining_options_for_a_program_that_the_user_names(name, expected):
    repository({"op.py": HANDLERS, ".venv/pyvenv.cfg": "", "Dockerfile": DOCKERFILE})
    program = next(Candidates({"python": name}).ranked(print)).program
    assert [choice.value for choice in program] == [".venv", *expected]


@pytest.mark.parametrize("folder", [".", "shop"])
@pytest.mark.parametrize("has_python", [False, True])
def test_a_virtual_environment_in_the_repository_hides_no_source_file(folder, has_python):
    files = {"op.py": HANDLERS, "pyvenv.cfg": "", "lib/site-packages/a.py": HANDLERS}
    files |= {"bin/python": ""} if has_python else {}
    repository({f"{folder}/{name}": text for name, text in files.items()})
    program = next(Candidates({}).ranked(print)).program
    assert [each.value for each in program] == [str(Path(folder, "op.py")), *[folder] * has_python]
