"""A bare ``kube-actors test``: what it finds in a repository, and its configuration file."""

import json
import shlex
import shutil
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from kube_actors.cli import operators as commands
from kube_actors.operators.discovery import NotDiscovered, discover
from tests.operators.scripts import PRELUDE, manifests
from tests.operators.widgets import CRD, widget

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
    return [f"{choice.option} {choice.value}" for choice in discover({})]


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
                "Dockerfile": "FROM a\nENV NS=x B=2\nCMD kopf run \\\n /h.py --id $NS",
            },
            {"env": [{"name": "NS", "value": "shop"}]},
            ["python -m kopf run src/h.py --id shop", "env B=2"],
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
def test_program_is_discovered_from_the_containers_command(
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
    assert next(discover({})).reason.startswith("it has operator, ")
    assert {"from bundle.yaml", "nodes 3"} <= set(discovered_options())


def test_a_sample_comes_from_the_readme_or_else_from_the_schema() -> None:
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


def test_process_mode_makes_paths_relative_to_the_working_directory() -> None:
    image = "FROM a\nCOPY . /app\nWORKDIR /app/src\nENV PYTHONPATH=/app\nCMD python op.py"
    repository({"src/op.py": "", ".venv/pyvenv.cfg": "", "Dockerfile": image})
    assert [choice[:2] for choice in discover({}, as_process=True)][2:-2] == [
        ("operator", "cd src && exec ../.venv/bin/python op.py"),
        ("env", "PYTHONPATH=.."),
    ]


@pytest.mark.system
def test_command_without_options_gives_the_operator_the_files_of_its_dockerfile() -> None:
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
    _, first = run("--save-config", "--dry-run", "--strict", "--env", "A=1", "--", "-v")
    _, again = run("--dry-run")
    assert again.splitlines() == ["options from kube-actors-test.yaml", first.splitlines()[-1]]
    _, changed = run("--dry-run", "--env", "B=2", "--from", "deploy")
    words = shlex.split(changed.splitlines()[-1])
    assert ({"A=1", "B=2", "deploy"} - set(words), words.count("--from")) == (set(), 1)
    assert run("--dry-run", "--python", "h.py") == (0, "kube-actors test --python h.py\n")
    assert "would replace" in run("--save-config", "--python", "h.py")[1]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("steps: [a]", "did you mean step"),
        ("from: absent", "does not exist"),
        (r'step: "wait\xa05m"', "no-break space"),
        ("strict: 1", "true or false"),
        ("nodes: [1]", "a string or a number"),
    ],
)
def test_a_malformed_configuration_is_rejected_with_its_line(line: str, message: str) -> None:
    Path("kube-actors-test.yaml").write_text(f"python: h.py\n{line}\n")
    code, output = run()
    assert (code, message in output, "line 2" in output) == (2, True, True), output


def test_a_sample_comes_from_restructured_text() -> None:
    block = "  apiVersion: example.com/v1\n  kind: Widget\n\n  metadata:\n    name: a"
    repository({"h.py": HANDLERS, "README.rst": f".. code-block:: yaml\n\n{block}\n\nApply it.\n"})
    shutil.rmtree("examples")
    assert json.loads(discovered_options()[-1].removeprefix("example "))["metadata"] == {
        "name": "a"
    }


def test_samples_of_other_kinds_are_named_as_not_tested() -> None:
    crd = CRD.read_text().replace("Widget", "WidgetJob").replace("widget", "widgetjob")
    job = json.dumps(widget(size=1) | {"kind": "WidgetJob"})
    repository({"h.py": HANDLERS, "crds/job.yaml": crd, "examples/job.yaml": job})
    *_, sample = discover({})
    assert sample.reason == "a sample of Widget; test separately: WidgetJob (examples/job.yaml)"


def test_dockerfile_without_adjacent_source_uses_the_repository_root_as_context() -> None:
    image = "FROM a\nCOPY . /app\nWORKDIR /app\nCMD python -m shop"
    repository({"shop/__main__.py": "", "docker/Dockerfile": image})
    assert discovered_options()[2:-2] == ["python -m shop"]
