"""A chart renders to what the real Helm builds and installs."""

import json
import os
import subprocess
from itertools import product
from pathlib import Path

import pytest
import yaml

from kube_actors import BlockingCluster
from kube_actors.campaign import helm_environment
from kube_actors.campaign.charts import render
from kube_actors.serialization import STDIN

pytestmark = [pytest.mark.system("helm"), pytest.mark.usefixtures("helm")]

FILES = """
apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Chart.Name }}-{{ .Chart.Version }}"}
data:
  app: "{{ .Chart.AppVersion }}"
  files: "{{ range $name, $_ := .Files }}{{ $name }} {{ end }}"
"""


def write_chart(folder, dependencies=(), files=None, **metadata):
    chart = {"apiVersion": "v2", "name": folder.name, "version": "1.0.0", "appVersion": "1.10"}
    chart |= {"dependencies": list(dependencies), **metadata}
    everything = {"Chart.yaml": json.dumps(chart), "templates/files.yaml": FILES, **(files or {})}
    for name, text in everything.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def local(folder, **fields):
    return {"name": "db", "version": "1.0.0", "repository": f"file://../{folder}", **fields}


def run_helm(*arguments):
    with helm_environment() as env:
        return subprocess.check_output(["helm", *map(str, arguments)], env=env)


def by_name(objects):
    return {obj["metadata"]["name"]: obj["data"] for obj in objects if obj}


def test_local_chart_dependencies_render_the_same_as_after_helm_dependency_build(tmp_path):
    data = {"a.sql": "", "b.bak": "", "docs/c.md": ""}
    write_chart(tmp_path / "base", files=data)
    needs_base = [local("base", name="base")]
    write_chart(tmp_path / "db", needs_base, data | {".helmignore": "*.bak\n"})
    write_chart(tmp_path / "next", files=data, name="db", version="2.0.0-rc.1")
    needs = [local("db"), local("next", version="~2.0.0-0", alias="canary")]
    app = write_chart(tmp_path / "app", needs, data | {".helmignore": "*.sql\ndocs/\n"})
    before = sorted(tmp_path.rglob("*"))
    ours = by_name(render(app))
    assert sorted(tmp_path.rglob("*")) == before
    assert sorted(ours) == ["app-1.0.0", "base-1.0.0", "canary-2.0.0-rc.1", "db-1.0.0"]
    for chart in ("db", "app"):
        run_helm("dependency", "build", "--skip-refresh", tmp_path / chart)
    assert ours == by_name(yaml.safe_load_all(run_helm("template", app)))


def test_a_local_chart_dependency_renders_even_if_helmignore_excludes_tgz_files(tmp_path):
    write_chart(tmp_path / "db")
    app = write_chart(tmp_path / "app", [local("db", version="")], {".helmignore": "*.tgz\r\n"})
    assert "db-1.0.0" in by_name(render(app))


def test_a_chart_archive_is_not_mistaken_for_a_dependency_whose_name_is_a_prefix_of_its_own(
    tmp_path,
):
    write_chart(tmp_path / "db")
    app = write_chart(tmp_path / "app", [local("db")])
    run_helm("package", write_chart(tmp_path / "db-viewer"), "--destination", app / "charts")
    assert sorted(by_name(render(app))) == ["app-1.0.0", "db-1.0.0", "db-viewer-1.0.0"]


@pytest.mark.parametrize("source", ["pipe", "stdin", 'a,"b".yaml'])
def test_helm_values_from_a_file_pipe_or_stdin_survive_repeated_rendering(
    source, tmp_path, monkeypatch
):
    template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Values.name }} }, data: {}}"
    app = write_chart(tmp_path / "app", files={"templates/named.yaml": template})
    read_end, write_end = os.pipe()
    os.write(write_end, b"name: given")
    os.close(write_end)
    with open(read_end) as pipe:
        monkeypatch.setattr("sys.stdin", pipe)
        (tmp_path / source).write_text("name: given")
        path = {"pipe": Path(f"/dev/fd/{read_end}"), "stdin": STDIN}.get(source, tmp_path / source)
        for _ in range(2):
            assert "given" in by_name(render(app, values=[path]))


def test_a_local_dependency_of_another_version_is_refused_as_by_helm(tmp_path):
    write_chart(tmp_path / "db")
    app = write_chart(tmp_path / "app", [local("db", version="2.x")])
    with pytest.raises(ValueError, match=r"db.*2\.x"):
        render(app)


@pytest.mark.parametrize("file", ["Chart.yaml", "requirements.yaml"])
def test_a_missing_remote_chart_dependency_is_an_error_only_if_it_is_enabled(file, tmp_path):
    constraints = ["<3.0.0", ">1.2.3", "1.x || 3.x", "!=0.0.0", "1.0.0 - 2.0.0", "^2", "*"]
    remote = {"repository": "https://charts.invalid", "condition": "on"}
    needs = [{"name": f"db{n}", "version": text, **remote} for n, text in enumerate(constraints)]
    if file == "Chart.yaml":
        app = write_chart(tmp_path / "app", needs)
    else:
        files = {file: json.dumps({"dependencies": needs})}
        app = write_chart(tmp_path / "app", files=files, apiVersion="v1")
    assert by_name(render(app, settings=["on=false"]))["app-1.0.0"]["app"] == "1.10"
    with pytest.raises(ValueError, match="is missing: run `helm dependency build"):
        render(app, settings=["on=true"])


EVENTS = ["pre-install", "Pre-Install", "pre-upgrade, POST-INSTALL", "post-upgrade", "test"]
UNKNOWN_EVENTS = ["crd-install", "pre-install,later", "pre-install,", ""]
POLICIES = [None, "hook-succeeded", "before-hook-creation, Hook-Succeeded", "hook-failed"]
CRD = {
    "group": "example.com",
    "scope": "Namespaced",
    "names": {"kind": "Hook", "plural": "hooks"},
    "versions": [
        {
            "name": "v1",
            "served": True,
            "storage": True,
            "schema": {"openAPIV3Schema": {"type": "object"}},
        }
    ],
}


def hook(name, events, policy):
    annotations = {"helm.sh/hook": events}
    if policy:
        annotations["helm.sh/hook-delete-policy"] = policy
    metadata = {"name": name, "labels": {"of": "chart"}, "annotations": annotations}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}


def test_rendering_keeps_only_the_hook_objects_that_helm_install_leaves_behind(tmp_path):
    cases = product([*EVENTS, *UNKNOWN_EVENTS], POLICIES)
    hooks = [hook(f"hook-{number}", *case) for number, case in enumerate(cases)]
    definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    definition["spec"] = CRD
    hooks.append(hook("hooks.example.com", "pre-install", "hook-succeeded") | definition)
    app = write_chart(tmp_path / "app", files={"templates/hooks.yaml": yaml.safe_dump_all(hooks)})
    rendered = {obj["metadata"]["name"] for obj in render(app)} - {"app-1.0.0"}
    with BlockingCluster(masters=1, nodes=0, runtime="simulated") as cluster:
        run_helm("install", "app", app, "--kubeconfig", cluster.write_kubeconfig(tmp_path / "k"))
        left = [
            obj["metadata"]["name"]
            for kind in ("configmaps", "customresourcedefinitions")
            for obj in cluster.items(kind, label_selector="of=chart")
        ]
    assert rendered == set(left)
    assert len(left) == 7
