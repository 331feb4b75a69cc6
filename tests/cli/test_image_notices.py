"""``run`` and ``up`` name each image that cannot start, with an entry for the catalogue."""

import subprocess
import sys

import pytest
import yaml

from kube_actors.cli.image_notices import Failure, failures, notice
from kube_actors.node.images import parse_images
from tests.support.namespaces import offline


@pytest.mark.parametrize(
    ("status", "reasons"),
    [
        ({"state": {"waiting": {"reason": "ErrImageNeverPull"}}}, ["ErrImageNeverPull"]),
        ({"lastState": {"terminated": {"reason": "StartError"}}}, ["StartError"]),
        ({"state": {"waiting": {"reason": "CrashLoopBackOff"}}}, []),
        ({"state": {"terminated": {"reason": "Error"}}}, []),
    ],
)
def test_only_a_program_that_did_not_start_is_a_failure_of_its_image(status, reasons):
    pod = {
        "metadata": {"namespace": "n", "name": "p"},
        "spec": {"containers": [], "initContainers": [{"name": "c", "image": "app"}]},
        "status": {"initContainerStatuses": [{"name": "c", **status}]},
    }
    assert [each.reason for each in failures(pod)] == reasons


@pytest.mark.parametrize(("image", "program"), [("my/shop", "serve"), ("mysql", "PROGRAM")])
def test_the_entry_comes_only_from_a_dockerfile_of_that_image(
    tmp_path, monkeypatch, image, program
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "shop.Dockerfile").write_text('FROM scratch\nENTRYPOINT ["serve"]\n')
    *_, line = notice(
        Failure(f"{image}:1", "n/p", "c", "ErrImagePull", ""), None, has_catalogue=True
    )
    assert parse_images(yaml.safe_load(line), tmp_path)[image].entrypoint[0] == program


def test_a_full_disk_gets_no_advice_about_the_catalogue():
    failure = Failure("app:1", "n/p", "c", "ErrImagePull", "[Errno 28] No space left on device")
    assert len(list(notice(failure, None, has_catalogue=True))) == 1


@pytest.mark.system
def test_up_names_an_image_once_and_while_it_runs(tmp_path):
    pod = "{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {containers: [%s]}}"
    pods = (pod % (name, "{name: c, image: 'example.com/shop:1'}") for name in "ab")
    (tmp_path / "pods.yaml").write_text("\n---\n".join(pods))
    up = [*offline(), sys.executable, "-m", "kube_actors", "up", "--masters=1", "--nodes=1"]
    argv = [*up, "-f", "pods.yaml", "--log-level=error"]
    with subprocess.Popen(argv, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as process:
        try:
            first, _, entry = (process.stderr.readline() for _ in range(3))
        finally:
            process.terminate()
        assert "cannot start" not in process.stderr.read()
    assert "the image example.com/shop:1 cannot start in the pod default/" in first
    assert entry == "  example.com/shop: [PROGRAM, ARGUMENT]\n"
