"""A bare ``kube-actors test``: what it finds in a repository, and its configuration file."""

import json
import os
import shlex
import shutil
from pathlib import Path
from textwrap import dedent
from typing import Any
from unittest.mock import patch

import pytest
from click.testing import CliRunner

from kube_actors.campaign.charts import render
from kube_actors.cli import main
from kube_actors.cli import operators as commands
from kube_actors.faults import Traced
from kube_actors.operators import JudgedRecord
from kube_actors.operators.discovery import Candidates, NotDiscovered, discover
from kube_actors.operators.discovery.defects import Defects
from kube_actors.operators.discovery.observation import (
    Grade,
    Observation,
    Reaction,
    Watch,
    assess,
    served_kinds,
)
from kube_actors.operators.discovery.repairs import repair_input
from kube_actors.operators.judge.goal import unfinished_work
from kube_actors.operators.judge.unmet import Unmet, UnmetType
from kube_actors.operators.record.events import Change, Key, Moment
from tests.operators.scripts import ORDER, PRELUDE, manifests
from tests.operators.widgets import CRD, widget
from tests.support.programs import HELM

HANDLERS = "import kopf\n@kopf.on.create('widgets')\ndef create(**_): pass\n"
MAIN = "package main\n\nfunc main() { %s }\n"


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("VIRTUAL_ENV", raising=False)


def repository(files: dict[str, str], **container: Any) -> None:
    workload, binding = map(json.dumps, manifests(container))
    usual = {
        "requirements.txt": "",
        "deploy/workload.yaml": workload,
        "deploy/rbac.yaml": binding,
        "crds/widget.yaml": CRD.read_text(),
        "examples/invalid.yaml": json.dumps(widget(size=0)),
        "examples/widget.yaml": json.dumps(widget(size=1)),
    }
    for name, text in (usual | files).items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)


def discovered_options() -> list[str]:
    return [f"{choice.option} {choice.value}" for choice in discover({"sandbox": True})]


def run(*words: str) -> tuple[int, str]:
    result = CliRunner().invoke(commands.test, words, catch_exceptions=False)
    return result.exit_code, result.output


@pytest.mark.parametrize(
    ("files", "container", "expected"),
    [
        (
            {"src/h.py": HANDLERS, ".venv/pyvenv.cfg": "", "vendor/h.py": HANDLERS},
            {},
            ["python src/h.py", "interpreter .venv"],
        ),
        (
            {
                "src/h.py": "",
                ".venv/pyvenv.cfg": "",
                ".venv/bin/kopf": "",
                "Dockerfile": "FROM a\nENV NS=x B=2\nCMD kopf run \\\n /h.py --id $NS",
            },
            {"env": [{"name": "NS", "value": "shop"}]},
            ["python kopf run src/h.py --id shop", "interpreter .venv", "env B=2"],
        ),
        (
            {"src/shop/__main__.py": "", "Dockerfile": 'FROM a\nCMD ["other"]'},
            {"command": ["python", "-um", "shop"], "args": ["--added-by-the-pod"]},
            ["python -m shop", "env PYTHONPATH=src"],
        ),
        (
            {
                "app/run.sh": '#!/bin/sh\nset -e\nexec python op.py --fast "$@"\n',
                "app/op.py": "",
                "Dockerfile": 'FROM a\nWORKDIR /srv\nCOPY app .\nENTRYPOINT ["./run.sh"]',
            },
            {"args": ["--added-by-the-pod"]},
            ["python app/op.py --fast", "workdir app"],
        ),
        (
            {"pyproject.toml": '[project.scripts]\nshop-op = "shop:main"'},
            {"command": ["/usr/bin/shop-op"]},
            ["python shop-op"],
        ),
        (
            {
                "go.mod": "",
                "cmd/a/main.go": MAIN % "",
                "cmd/b/main.go": MAIN % "ctrl.NewManager()",
                "Dockerfile": 'FROM a\nENTRYPOINT ["/shop", "run"]',
            },
            {},
            ["build go build -o bin/manager ./cmd/b", "operator ./bin/manager run"],
        ),
        ({"tool/go.mod": "", "tool/main.go": MAIN % "", "h.py": HANDLERS}, {}, ["python h.py"]),
        (
            {"go.mod": "", "main.go": MAIN % "", "kodata/a.txt": ""},
            {},
            [
                "env KO_DATA_PATH=kodata",
                "build go build -o bin/manager .",
                "operator ./bin/manager",
            ],
        ),
    ],
)
def test_discovery_finds_the_operator_program_from_the_containers_command(
    files: dict[str, str], container: Any, expected: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shutil, "which", str)
    repository(files, **container)
    installation = ["from deploy/workload.yaml", "from deploy/rbac.yaml"]
    scenario = ["setup crds/widget.yaml", "example examples/widget.yaml"]
    assert discovered_options() == [*installation, *expected, *scenario]


def test_webhook_deployment_is_not_mistaken_for_the_operator():
    workload, binding = manifests({})
    named = [workload | {"metadata": {"name": name}} for name in ("operator-webhook", "operator")]
    bundle = "\n---\n".join([CRD.read_text(), *map(json.dumps, [*named, binding])])
    repository({"h.py": HANDLERS + "podAntiAffinity = {}", "bundle.yaml": bundle})
    assert next(discover({})).reason.startswith("these manifests install operator, ")
    assert {"from bundle.yaml", "nodes 3"} <= set(discovered_options())


def test_a_sample_is_taken_from_the_readme_or_else_generated_from_the_schema() -> None:
    block = "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: one}\nspec: {size: 2}"
    repository({"h.py": HANDLERS, "README.md": f"```sh\nls\n```\n```yaml\n{block}\n```\n"})
    shutil.rmtree("examples")
    assert json.loads(discovered_options()[-1].removeprefix("example "))["spec"] == {"size": 2}
    Path("README.md").unlink()
    assert json.loads(discovered_options()[-1].removeprefix("example "))["metadata"] == {
        "name": "sample"
    }
    shutil.rmtree("crds")
    with pytest.raises(NotDiscovered, match="--step FILE"):
        discovered_options()


def test_example_resource_is_placed_in_the_watched_namespace() -> None:
    repository({"h.py": ""}, command=["kopf", "run", "h.py", "--namespace=events"])
    assert (
        json.loads(discovered_options()[-1].removeprefix("example "))["metadata"]["namespace"]
        == "events"
    )


def test_a_discovered_operator_command_uses_paths_relative_to_the_dockerfiles_workdir() -> None:
    image = "FROM a\nCOPY . /app\nWORKDIR /app/src\nENV PYTHONPATH=/app\nCMD python op.py"
    repository({"src/op.py": "", ".venv/pyvenv.cfg": "", "Dockerfile": image})
    assert [choice[:2] for choice in discover({}, as_process=True)][2:-3] == [
        ("operator", "cd src && exec ../.venv/bin/python op.py"),
        ("env", "PYTHONPATH=.."),
    ]


@pytest.mark.system
def test_a_discovered_operator_sees_the_files_and_environment_that_its_dockerfile_sets_up() -> None:
    text = """
assert open("local.txt").read() + open("/opt/shop-test/a.txt").read() + os.environ["C"] == "abc"
while not api("/apis/example.com/v1/widgets")["items"]:
    time.sleep(1)
api(MAPS, {"metadata": {"name": "done"}}), time.sleep(9999)
"""
    image = "FROM a\nENV C c\nWORKDIR /app\nCOPY src .\nCOPY data /opt/shop-test\nCMD python op.py"
    files = {"src/op.py": PRELUDE + text, "src/local.txt": "a", "data/a.txt": "b"}
    repository(files | {"Dockerfile": image})
    code, output = run("--list-scenarios", "--without", "idempotent", "--without", "no-leak")
    assert (code, "delete widget/one" in output) == (0, True), output


def test_saved_config_replaces_discovery_and_flags_override_it() -> None:
    repository({"h.py": HANDLERS})
    _, first = run("--save-config", "--dry-run", "--explore", "--env", "A=1", "--", "-v")
    _, again = run("--dry-run")
    assert again.splitlines() == ["options from kube-actors-test.yaml", first.splitlines()[-1]]
    _, changed = run("--dry-run", "--env", "B=2", "--from", "deploy")
    words = shlex.split(changed.splitlines()[-1])
    assert ({"A=1", "B=2", "deploy"} - set(words), words.count("--from")) == (set(), 1)
    assert run("--dry-run", "--python", "h.py") == (0, "kube-actors test --python h.py\n")
    assert "would replace" in run("--save-config", "--python", "h.py")[1]


@pytest.mark.linux("the mode of a file")
def test_a_secret_among_the_options_is_not_printed_and_is_saved_for_the_owner_alone() -> None:
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {t: Zq1xv93kdPw}}"
    Path("secret.yaml").write_text(secret)
    options = ("--python", "h.py", "--setup", "secret.yaml", "--env", "T=Zq1xv93kdPw")
    _, output = run(*options, "--dry-run", "--save-config")
    assert ("Zq1xv93kdPw" in output, "${SECRET_S_T" in output) == (False, True)
    assert Path("kube-actors-test.yaml").stat().st_mode & 0o777 == 0o600


def test_saving_the_options_keeps_a_file_with_comments_under_a_second_name() -> None:
    Path("kube-actors-test.yaml").write_text(mine := "python: h.py  # until the migration\n")
    for _ in range(2):
        result = CliRunner().invoke(main, ["test", "--nodes", "2", "--save-config", "--dry-run"])
        assert result.exit_code == 0, result.output
    assert [path.read_text() for path in Path().glob("kube-actors-test.yaml.*")] == [mine]


@pytest.mark.parametrize("option", ["--step", "--setup", "--expect", "--always", "--from"])
def test_every_file_of_a_glob_goes_to_the_option_before_it(option):
    for name in "abcd":
        Path(f"{name}.yaml").write_text("{}")
    words = ["--dry-run", "--python", "h.py", option, "a.yaml", "b.yaml", "c.yaml"]
    _, output = run(*words, "--", "d.yaml")
    assert output.endswith(f"{option} a.yaml {option} b.yaml {option} c.yaml -- d.yaml\n")


def test_a_printed_command_names_a_copy_of_piped_input(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    read_end, write_end = os.pipe()
    os.write(write_end, b"kind: Namespace")
    os.close(write_end)
    _, output = run("--dry-run", "--python", "h.py", "--setup", f"/dev/fd/{read_end}")
    os.close(read_end)
    assert Path(output.split()[-1]).read_text() == "kind: Namespace"


MANIFEST = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}"


@pytest.mark.parametrize(
    ("option", "name", "text", "is_for_operator"),
    [
        *[
            (option, "conf.yaml", "interval: 5", True)
            for option in ("--step", "--setup", "--from", "--expect", "--always", "--example")
        ],
        ("--stand-ins", "conf.yaml", "interval: 5", True),
        ("--images", "conf.yaml", "interval: 5", True),
        ("--values", "conf.toml", "interval = 5", True),
        ("--step", "conf.yaml", "{apiVersion: config.example.com/v1, kind: Manager}", True),
        ("--step", "conf.yaml", "token: !env TOKEN", True),
        ("--setup", "conf/a.yaml", "interval: 5", True),
        ("--expect", "handlers.py", "import kopf", True),
        ("--step", "b.yaml", MANIFEST, False),
        ("--step", "b.yaml", MANIFEST[:-1], False),
        ("--step", "b.yaml", "steps: [wait 5s]", False),
        ("--setup", "deploy/b.yaml", MANIFEST, False),
        ("--from", "chart/Chart.yaml", "name: chart", False),
        ("--expect", "b.yaml", "cel: 'true'", False),
        ("--always", "b.py", "def check(objects): ...", False),
        ("--values", "values.prod", "replicas: 5", False),
    ],
)
def test_a_file_after_an_options_file_goes_to_the_operator_unless_it_suits_the_option(
    option, name, text, is_for_operator
):
    Path("a.yaml").write_text(MANIFEST)
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(text)
    word = Path(name).parts[0]
    _, output = run("--dry-run", "--python", "h.py", option, "a.yaml", word)
    assert output.endswith(f"{option} a.yaml {'--' if is_for_operator else option} {word}\n")
    assert (f"{word} is passed to the operator" in output) == is_for_operator


def test_a_stray_file_inside_a_glob_does_not_send_the_later_files_to_the_operator():
    for name, text in (("a.yaml", MANIFEST), ("b.yaml", "interval: 5"), ("c.yaml", MANIFEST)):
        Path(name).write_text(text)
    _, output = run("--dry-run", "--python", "h.py", "--step", "a.yaml", "b.yaml", "c.yaml")
    assert output.endswith("--step a.yaml --step b.yaml --step c.yaml\n")


def test_a_second_file_for_an_option_that_takes_one_is_rejected():
    for name in "ab":
        Path(f"{name}.yaml").write_text("{}")
    code, output = run("--dry-run", "--python", "h.py", "--example", "a.yaml", "b.yaml")
    assert (code, "--example takes one file" in output) == (2, True)


def test_runs_0_on_the_command_line_overrides_explore_in_the_config_file():
    Path("kube-actors-test.yaml").write_text("python: h.py\nexplore: true")
    assert "--explore" in run("--dry-run")[1]
    assert "--explore" not in run("--dry-run", "--runs", "0")[1]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--step", "absent.yaml"], "--step: absent.yaml: No such file"),
        (["--fault", "conflcit"], "--fault takes one or more"),
        (["--without", "leek"], "--without takes one or more"),
        (["--operator", "x"], "--python FILE\n"),
        (["--pace", "2"], "--pace works only with --operator"),
    ],
)
def test_an_error_names_the_option_that_the_user_typed(words, message):
    Path("h.py").write_text("")
    code, output = run("--python", "h.py", *words)
    assert (code, message in output) == (2, True), output


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("steps: [a]", "did you mean step"),
        ("from: absent", "does not exist"),
        (r'step: "wait\xa05m"', "no-break space"),
        ("explore: 1", "true or false"),
        ("nodes: [1]", "a string or a number"),
    ],
)
def test_a_malformed_configuration_is_rejected_with_its_line(line: str, message: str) -> None:
    Path("kube-actors-test.yaml").write_text(f"python: h.py\n{line}\n")
    code, output = run()
    assert (code, message in output, "line 2" in output) == (2, True, True), output


def test_a_sample_is_found_in_restructuredtext_docs() -> None:
    block = "  apiVersion: example.com/v1\n  kind: Widget\n\n  metadata:\n    name: a"
    repository({"h.py": HANDLERS, "README.rst": f".. code-block:: yaml\n\n{block}\n\nApply it.\n"})
    shutil.rmtree("examples")
    assert json.loads(discovered_options()[-1].removeprefix("example "))["metadata"] == {
        "name": "a"
    }


def test_discovery_lists_the_sample_resources_of_other_kinds_as_needing_a_separate_test() -> None:
    crd = CRD.read_text().replace("Widget", "WidgetJob").replace("widget", "widgetjob")
    job = json.dumps(widget(size=1) | {"kind": "WidgetJob"})
    repository({"h.py": HANDLERS, "crds/job.yaml": crd, "examples/job.yaml": job})
    *_, sample = discover({})
    assert sample.reason == "a sample of Widget; test separately: WidgetJob (examples/job.yaml)"


def test_dockerfile_without_adjacent_source_uses_the_repository_root_as_context() -> None:
    image = "FROM a\nCOPY . /app\nWORKDIR /app\nCMD python -m shop"
    repository({"shop/__main__.py": "", "docker/Dockerfile": image})
    assert discovered_options()[2:-2] == ["python -m shop"]


def test_a_dockerfile_copy_of_a_file_into_an_existing_directory_keeps_that_directory() -> None:
    image = "FROM a\nWORKDIR /op\nCOPY needs.txt /op\nADD src /op/src\nCMD python src/op.py"
    repository({"src/op.py": "", "needs.txt": "", "Dockerfile": image})
    assert not [option for option in discovered_options() if option.startswith("workdir")]


def test_config_file_values_are_passed_on_exactly_as_the_user_typed_them() -> None:
    text = "python: h.py\nenv: {A: 1.10, NO: 0022, C: }\nset: {on.x: off}\narguments: [1e3]"
    Path("kube-actors-test.yaml").write_text(text)
    _, output = run("--dry-run")
    assert {"A=1.10", "NO=0022", "C=", "on.x=false", "1e3"} <= set(output.splitlines()[-1].split())


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("debug: no", "debug=false"),
        ("debug: On", "debug=true"),
        ("on: no", "on=false"),
        ("unknown: 'no'", "unknown=no"),
        ("country: no", "country=no"),
        ("'zones[0].name': n", "'zones[0].name=n'"),
        ("db.fsync: off", "db.fsync=off"),
        ("quoted: no", "quoted=false"),
        ("size: 1_000", "size=1000"),
        ("country: 047", "country=047"),
        ("tag: 1.10", "tag=1.10"),
    ],
)
def test_a_helm_value_in_the_config_takes_the_type_of_its_default(setting, expected) -> None:
    values = "{debug: true, country: se, zones: [{name: a}], quoted: 'true', size: 1, tag: 1.9}"
    files = {"c/Chart.yaml": "name: c", "c/values.yaml": values}
    files |= {"c/charts/db/Chart.yaml": "name: db", "c/charts/db/values.yaml": "fsync: 'on'"}
    repository(files | {"kube-actors-test.yaml": f"python: h.py\nfrom: c\nset: {{{setting}}}"})
    assert expected in run("--dry-run")[1].split()


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("w.yaml", "%s\nmetadata:\n  name: ${NAME}\nspec:\n  size: ${SIZE:-1}\n"),
        ("README.md", "```\nkubectl apply -f - <<E\n%s\nmetadata: {}\nspec: {size: 1}\nE\n```"),
        ("a_test.go", "const w = `%s\nmetadata:\n  name: <name>\nspec:\n  size: 1\n`\n"),
        ("tests/a.py", f"w = {widget(size=1)}"),
    ],
)
def test_samples_are_found_in_templates_scripts_and_tests(name: str, text: str) -> None:
    head = "apiVersion: example.com/v1\nkind: Widget"
    repository({"h.py": HANDLERS, name: text.replace("%s", head)})
    shutil.rmtree("examples")
    *_, sample = discover({})
    assert (json.loads(str(sample.value))["spec"], name in sample.reason) == ({"size": 1}, True)


def test_discovery_prefers_the_sample_resource_that_a_kustomization_lists() -> None:
    files = {f"config/samples/{name}.yaml": json.dumps(widget(size=1)) for name in "ab"}
    listing = {"config/samples/kustomization.yaml": "resources:\n- b.yaml\n"}
    repository({"h.py": HANDLERS, **files, **listing})
    assert discovered_options()[-1] == "example config/samples/b.yaml"


@pytest.mark.system("helm")
def test_local_chart_dependencies_are_built_outside_the_checkout(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)
    chart = "apiVersion: v2\nname: %s\nversion: 0.1.0\ndependencies: [%s]"
    local = "{name: b, version: 0.1.0, repository: 'file://../b'}"
    remote = "{name: db, version: 1.x.x, repository: 'https://db.invalid', condition: db.enabled}"
    charts = {
        "a/Chart.yaml": chart % ("a", f"{local}, {remote}"),
        "b/Chart.yaml": chart % ("b", ""),
    }
    repository(charts | {"b/templates/order.yaml": ORDER})
    assert [obj["kind"] for obj in render("a", settings=["db.enabled=false"])] == ["ConfigMap"]
    assert list(Path("a").iterdir()) == [Path("a/Chart.yaml")]
    with pytest.raises(ValueError, match="helm dependency build a"):
        render("a")


def tried(text: str, files: dict[str, str], *words: str, **container: Any) -> tuple[int, str]:
    """Run discovery's trials on a script, but not the test that follows them."""
    repository({"op.py": PRELUDE + dedent(text), **files}, command=["python", "op.py"], **container)
    with patch.object(commands.test, "callback"):
        return run(*words)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_discovery_supplies_the_secrets_and_variables_that_the_operator_needs_to_do_work() -> None:
    text = """
    os.environ["TOKEN"], os.environ["SHOP_REGION"] or exit("SHOP_REGION must be set")
    while not time.sleep(20):
        for _ in api("/apis/example.com/v1/namespaces/shop/widgets?labelSelector=a%3Db")["items"]:
            try:
                api("/api/v1/namespaces/shop/secrets/login")
                api(MAPS, {"metadata": {"name": "done"}})
            except OSError:
                pass
    """
    token = {"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "api", "key": "token"}}}
    readme = "Create the Secrets `api` and `login`."
    files = {"examples/simple.yaml": json.dumps(widget(size="large")), "README.md": readme}
    env = [token, {"name": "SHOP_REGION", "value": ""}]
    code, output = tried(text, files, "--build", "echo >> builds", "--save-config", env=env)
    assert "(examples/simple.yaml): the API server rejects" in output
    assert "(examples/simple.yaml) with secret/login: real work" in output
    assert (code, Path("builds").read_text()) == (0, "\n")
    assert "SHOP_REGION=sample" in run("--dry-run")[1]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_discovery_tries_a_second_program_if_the_first_program_exits() -> None:
    text = """# import kubernetes
while "shop.io/copy" not in str(api(MAPS)):
    time.sleep(20)
api(MAPS, {"metadata": {"name": "done"}}), time.sleep(9999)
"""
    readme = "Run `kubectl annotate cm a 'shop.io/copy=at once'`."
    files = {"controller.py": PRELUDE + text, "README.md": readme, "crds/widget.yaml": ""}
    code, output = tried("exit(3)", files)
    assert (code, "--python controller.py" in output, '"at once"' in output) == (0, True, True), (
        output
    )


def test_discovery_ignores_the_entry_points_of_images_other_than_the_operators() -> None:
    image = "FROM a\nCOPY main.py /\nCMD python /main.py"
    files = {"Dockerfile": image, "main.py": "import kubernetes"}
    folders = ("agent", "shop_operator")
    repository({f"{folder}/{name}": text for folder in folders for name, text in files.items()})
    assert {each.program[0].value for each in Candidates({}).ranked(print)} == {
        "shop_operator/main.py"
    }


def test_fields_that_the_api_rejects_are_replaced_with_values_from_the_schema() -> None:
    repository({"examples/widget.yaml": json.dumps(widget(size="large", old=1))})
    inputs = Candidates({}).inputs
    seen = Observation(served_kinds(render(CRD)), [], "default")
    rejection = Reaction(
        Grade.REJECTED, "spec.size: Invalid value; .spec.old: unknown", JudgedRecord(0)
    )
    mended = repair_input(inputs.custom(seen)[0], rejection, seen, inputs, Defects(None, inputs))
    assert mended
    assert mended.main["spec"] == {"size": 2}


def test_discovery_generates_a_rollout_as_input_for_an_operator_that_watches_pods() -> None:
    repository({"examples/app.yaml": json.dumps(manifests({})[0])})
    seen = Observation(served_kinds([]), [Watch("", "pods", "shop")], "default", polls=True)
    first, *_, last = Candidates({}).inputs.built_in(seen)
    (rollout,) = first.update
    assert rollout["spec"]["template"] != first.main["spec"]["template"]
    assert (rollout["metadata"]["namespace"], last.wait_s) == ("shop", 1200)


def test_discovery_generates_a_new_node_as_input_for_an_operator_that_watches_nodes() -> None:
    seen = Observation(served_kinds([]), [Watch("", "nodes")], "default")
    first, *_, last = Candidates({}).inputs.built_in(seen)
    assert [each.main["metadata"]["name"] for each in (first, last)] == ["node-1", "sample"]


def test_discovery_labels_its_input_with_a_label_found_in_the_operators_source_code() -> None:
    repository({"main.py": "name = os.getenv('COPY_LABEL',\n    'shop.example/copy')"})
    seen = Observation(served_kinds([]), [Watch("", "secrets")], "default")
    first = Candidates({}).inputs.built_in(seen)[0]
    assert first.main["metadata"].get("labels") == {"shop.example/copy": "true"}


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_discovery_saves_a_config_template_if_the_operator_does_no_work() -> None:
    text = "api('/version'), time.sleep(9999)"
    code, output = tried(text, {}, "--save-config", "--from", "deploy")
    assert (code, "does no real work" in output, "--record -- COMMAND" in output) == (2, True, True)
    assert "kube-actors test --suite COMMAND" in output
    assert "--python op.py" in run("--dry-run")[1]


@pytest.mark.parametrize(
    ("change", "grade"),
    [
        ({"metadata": {"finalizers": ["a"]}, "spec": {"limits": {}}}, Grade.IDLE),
        ({"metadata": {"annotations": {"a.io/last-handled-configuration": "{}"}}}, Grade.IDLE),
        ({"status": {"observedGeneration": 1}}, Grade.IDLE),
        ({"status": {"phase": "Failed"}}, Grade.UNFINISHED),
        ({"status": {"url": "a"}}, Grade.STATUS),
        ({"metadata": {"labels": {"a": "b"}}}, Grade.WORKS),
    ],
)
def test_writing_only_finalizers_or_kopf_annotations_does_not_count_as_operator_work(
    change: dict[str, Any], grade: Grade
) -> None:
    key = Key("example.com", "widgets", "default", "a")
    before: dict[str, Any] = {"metadata": {}}
    write = Moment(0, 1, Traced(at_s=0, verb="patch", code=200, version=7, **key._asdict()))
    changed = Moment(0, 1, Change(7, key, before, before | change))
    record = JudgedRecord(0, [write, changed], {key: before | change})
    assert assess(record).grade is grade
    assert (Unmet(UnmetType.ONLY_BOOKKEEPING) in unfinished_work(record, 1)) == (
        grade is Grade.IDLE
    )


ENVTEST = 'import "sigs.k8s.io/controller-runtime/pkg/envtest"'


@pytest.mark.parametrize(
    ("files", "command"),
    [
        (["go.mod", "a/suite_test.go"], "go test ./a"),
        (["op/go.mod", "op/suite_test.go"], "cd op && go test ."),
        (["go.mod", *(f"test/{name}/suite_test.go" for name in "abcd")], "go test ./test/..."),
        (["go.mod", "framework/start.go"], "go test ./..."),
        (["go.mod", "vendor/a/suite_test.go"], ""),
    ],
)
def test_discovery_advises_the_envtest_suite_of_a_repository(files, command):
    repository({"h.py": HANDLERS} | dict.fromkeys(files, ENVTEST))
    advice = [line for line in run("--dry-run")[1].splitlines() if "--suite" in line]
    assert [shlex.split(line)[-1] for line in advice] == ([command] if command else [])
