"""Discovery starts operators in other languages, and supplies what their pods would have."""

import json
import shutil
import zipfile
from pathlib import Path
from unittest.mock import patch

import pytest

from kube_actors.campaign.charts import render
from kube_actors.cli import operators as commands
from kube_actors.cli.operators import configuration
from kube_actors.operators import read_deployment
from kube_actors.operators.deployment.volumes import writable_mounts
from kube_actors.operators.discovery import NotDiscovered, repairs, selection
from kube_actors.operators.discovery.made_up import open_definition, value_for
from kube_actors.operators.discovery.repairs import missing_variables
from kube_actors.operators.discovery.repository import Repository
from tests.operators.discovery.test_discovery import (
    HANDLERS,
    discovered_options,
    repository,
    run,
    tried,
)
from tests.operators.scripts import manifests

NODE = json.dumps({"name": "k8s-shop", "scripts": {"start": "node out/a.js", "build": "tsc"}})
CARGO = '[package]\nname = "shop"\n[dependencies]\nkube = "1"'
STAGES = "FROM a AS b\nCOPY . /src\nFROM c\nCOPY --from=b /src/data /data\nCMD /shop"


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("VIRTUAL_ENV", "CARGO_TARGET_DIR"):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (
            {"package.json": NODE, "tsconfig.json": "", "Dockerfile": "FROM a\nCMD npm start"},
            ["build npm run build", "operator node out/a.js"],
        ),
        (
            {"op/package.json": NODE, "op/b.js": "", "Dockerfile": "FROM a\nCMD node /app/b.js -v"},
            ["operator cd op && exec node b.js -v"],
        ),
        (
            {"Cargo.toml": CARGO, "src/main.rs": '"/data"', "data/a": "", "Dockerfile": STAGES},
            ["build cargo build --bin shop", "operator target/debug/shop", "copy data:/data"],
        ),
        ({"a.sh": "kubectl get cm -w", "Dockerfile": "FROM a\nCMD /a.sh"}, ["operator bash a.sh"]),
    ],
)
def test_programs_in_other_languages_are_found(files, expected, monkeypatch):
    monkeypatch.setattr(shutil, "which", str)
    repository(files)
    assert discovered_options()[2:-2] == expected


def test_discovery_finds_a_java_operators_jar_once_it_is_built():
    repository({"pom.xml": "io.fabric8", "target/a.jar": ""})
    with pytest.raises(NotDiscovered, match="mvn package"):
        discovered_options()
    with zipfile.ZipFile("target/b.jar", "w") as jar:
        jar.writestr("META-INF/MANIFEST.MF", "Main-Class: Shop")
    assert "operator java -jar target/b.jar" in discovered_options()


def test_placeholders_in_the_operators_manifests_are_filled_in():
    workload, binding = manifests({"image": " "})
    workload["metadata"]["namespace"], workload["spec"]["replicas"] = "${NS:-shop}", "$COUNT"
    del binding["subjects"][0]["namespace"]
    objects = {obj["kind"]: obj for obj in read_deployment([workload, binding]).objects}
    assert objects["ClusterRoleBinding"]["subjects"][0]["namespace"] == "shop"
    assert "placeholder" in str(objects["Deployment"])


def test_files_in_a_volume_at_tmp_are_compared_between_runs_only_if_containers_share_it():
    mounts = [{"name": "a", "mountPath": "/tmp/"}]
    main = {"volumeMounts": mounts, "args": ["--to=/tmp/a"]}
    reader = {"name": "shell", "volumeMounts": [dict(mounts[0])]}
    alone, shared = (
        read_deployment(manifests(*containers, volumes=[{"name": "a", "emptyDir": {}}])).pod
        for containers in ([main], [main, reader])
    )
    assert alone
    assert shared
    assert (writable_mounts(alone), writable_mounts(shared)) == ([], ["/tmp-volume"])
    assert shared["spec"]["containers"][0]["args"] == ["--to=/tmp-volume/a"]


@pytest.mark.parametrize("log", ["ERROR LABEL is not set", "label\n  Field required"])
def test_required_environment_variables_are_read_from_the_operators_error_messages(log):
    repository({"a.js": "log('ERROR', process.env.LABEL)"})
    assert [each.value for each in missing_variables(log, "a", Repository())] == ["LABEL=sample"]


def test_numbers_in_a_saved_config_are_not_quoted():
    run("--python", "a.py", "--time", "45s", "--save-config", "--dry-run")
    assert "time: 45\n" in Path("kube-actors-test.yaml").read_text()
    assert run("--dry-run")[0] == 0


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_discovery_supplies_the_files_that_the_operator_did_not_find():
    text = """
    open("/shop-certs/a.crt"), open("/shop-certs/a.key"), open("/shop-etc/shop.ini")
    api(MAPS), time.sleep(9999)
    """
    code, output = tried(text, {"shop.example.ini": ""}, "--step", "wait 1s")
    assert (code, "--copy shop.example.ini:/shop-etc/shop.ini" in output) == (0, True), output


@pytest.mark.system
def test_a_subprocess_that_is_slow_to_start_does_not_hang_the_operator():
    text = """
    import subprocess
    subprocess.run(["true"], preexec_fn=lambda: sum(range(3_000_000)))
    api(MAPS), time.sleep(9999)
    """
    code, output = tried(text, {}, "--step", "wait 1s")
    assert code == 0, output


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_an_operator_that_only_writes_a_failed_status_is_still_tested():
    text = """
    url = "/apis/example.com/v1/namespaces/default/widgets"
    while not time.sleep(20):
        for each in api(url)["items"]:
            each["status"] = {"phase": "Failed"}
            urllib.request.Request.method = "PUT"
            api(f"{url}/{each['metadata']['name']}/status", each)
            del urllib.request.Request.method
    """
    crd = json.dumps(open_definition("example.com/v1", "Widget"))
    code, output = tried(text, {"crds/widget.yaml": crd})
    assert (code, "none of the tried inputs" in output) == (0, True), output


def test_discovery_uses_an_example_deployment_that_runs_the_projects_own_image():
    workload, _ = manifests({"image": f"a/{Path.cwd().name}:1"}, serviceAccountName="shop")
    files = {"deploy/workload.yaml": "", "deploy/rbac.yaml": "", "op.py": HANDLERS}
    repository(files | {"examples/a.yaml": json.dumps(workload)})
    source, _, access, *_ = discovered_options()
    assert source == "from examples/a.yaml"
    account, binding = render(access.removeprefix("setup "))
    assert account["metadata"]["name"] == binding["subjects"][0]["name"] == "shop"


@pytest.mark.parametrize(
    ("usage", "words"),
    [
        ("Available Commands:\n  help  Help\n  run  Go\n\nFlags:\n  start\n", ["run"]),
        ("Commands:\n  uninstall  Do not run\n", []),
        ('required flag(s) "namespace", "port" not set', ["--namespace=default", "--port=8080"]),
        ("error: the following arguments are required: -p/--port", ["--port=8080"]),
    ],
)
def test_discovery_reads_missing_arguments_from_the_programs_usage_message(usage, words):
    assert [each.value for each in repairs.missing_arguments(usage)] == words


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_discovery_generates_the_crd_that_a_kopf_operator_lacks():
    creates = "patch.meta.labels['seen'] = 'yes'"
    handlers = HANDLERS.replace("**_): pass", f"patch, **_): {creates}")
    repository({"op.py": handlers, "crds/widget.yaml": ""})
    with patch.object(commands.test, "callback") as callback:
        code, output = run()
    assert (code, "real work" in output) == (0, True), output
    (path,) = callback.call_args.kwargs["setup"]
    assert "plural: widgets" in Path(path).read_text()


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_discovery_tries_no_further_program_after_the_time_limit(monkeypatch):
    monkeypatch.setattr(selection, "_TIME_MIN_S", 0)
    code, output = tried("exit(3)", {"b.py": HANDLERS}, "--time", "1ms")
    assert (code, output.count("trying "), "used up --time" in output) == (2, 1, True), output


def test_discovery_converts_a_v1beta1_crd_to_v1():
    old = open_definition("example.com/v1", "Widget")
    old["apiVersion"] += "beta1"
    repository({"op.py": HANDLERS, "crds/widget.yaml": "", "deploy/crd.yaml": json.dumps(old)})
    options = "\n".join(discovered_options())
    assert ("deploy/crd.yaml" in options, 'k8s.io/v1"' in options) == (False, True)


def test_a_config_file_that_appears_during_discovery_is_not_overwritten(monkeypatch):
    path = configuration.DEFAULT_FILE
    monkeypatch.setattr(configuration, "_file_text", lambda _: str(path.write_text("mine")))
    code, _ = run("--python", "a.py", "--save-config", "--dry-run")
    assert (code, path.read_text()) == (2, "mine")


def test_an_input_file_that_the_user_edited_is_not_overwritten():
    value = f"{{apiVersion: v1, kind: Secret, metadata: {{name: a}}, type: {'a' * 300}}}"
    path = Path(configuration._as_file("setup", value))
    assert configuration._as_file("setup", value) == path.as_posix()
    path.write_text("mine")
    assert (configuration._as_file("setup", value), path.read_text()) == (value, "mine")


@pytest.mark.parametrize(
    ("names", "value"),
    [
        ("PORT METRICS_PORT hostPort PGPORT", "8080"),
        ("WORKER_COUNT maxReplicas", "1"),
        ("SYNC_INTERVAL gracePeriodSeconds", "30"),
        ("WATCH_NAMESPACE targetNamespaces", "default"),
        ("SERVICE_ACCOUNT discount TRANSPORT report HASHTAG nadir FOOTPATH", "sample"),
    ],
)
def test_a_generated_value_is_chosen_by_the_last_whole_word_of_the_field_name(
    names: str, value: str
) -> None:
    assert {name: value_for(name) for name in names.split()} == dict.fromkeys(names.split(), value)
