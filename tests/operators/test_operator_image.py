"""``kube-actors test`` with an operator's own image: a Go program in an otherwise empty image."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from kube_actors.node import standalone_pod
from kube_actors.node.images import ImageStore, load
from kube_actors.operators import (
    InvalidTest,
    OperatorImage,
    OperatorTest,
    read_deployment,
    run_once,
)
from kube_actors.operators.record.incidents import IncidentType
from kube_actors.operators.run_cache.fingerprint import fingerprint
from tests.node.real.archives import busybox, layout, saved, tar
from tests.support.ordinary_user import UID, as_user
from tests.support.programs import SEARCH_PATH, find_program

pytestmark = [pytest.mark.system("go", "helm", "runc", "busybox", "nft"), pytest.mark.timeout(600)]

SHIPPED = Path(__file__).with_name("shipped")
SAMPLE = "apiVersion: shop.example/v1\nkind: Widget\nmetadata: {name: a}\nspec: {image: 'tools:1'}"
CRASH = ("--scenario=steps", "--inject=crash-after,step=1,verb=create,resource=configmaps,nth=1")


def store(name: str, layer: bytes, **config: Any) -> None:
    archive = saved(Path("image.tar"), layout(f"docker.io/library/{name}", layer, **config))
    load(ImageStore(), archive)
    archive.unlink()


@pytest.fixture(scope="module")
def manager(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    program = tmp_path_factory.mktemp("go") / "manager"
    # With the flags and the cache of the other tests, Go's runtime is compiled only once.
    flags = ["-gcflags=all=-l -dwarf=false", "-ldflags=-w", "-o", program]
    env = {"CGO_ENABLED": "0", "GOCACHE": f"{sys.prefix}/go-cache"}
    env = os.environ | env | {"XDG_CONFIG_HOME": str(program.parent)}
    subprocess.run([find_program("go"), "build", *flags, SHIPPED / "main.go"], env=env, check=True)
    return tar(("manager", program.read_bytes()))


@pytest.fixture(autouse=True)
def home(manager: bytes, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A chart, its images, engines that have none, and an empty working directory beside them."""
    with tempfile.TemporaryDirectory() as directory, monkeypatch.context() as patch:
        home = Path(directory)
        for engine in ("docker", "podman"):
            (home / engine).write_text("#!/bin/sh\necho no such image >&2; exit 1")
            (home / engine).chmod(0o755)
        patch.setenv("PATH", os.pathsep.join((directory, *SEARCH_PATH)))
        patch.setenv("KUBE_ACTORS_IMAGES", f"{home}/store")
        shutil.copytree(SHIPPED / "chart", home / "chart")
        (home / "sample.yaml").write_text(SAMPLE)
        (home / "work").mkdir()
        patch.chdir(home / "work")
        store("shop:1", manager, Entrypoint=["/manager"], User="65532", Env=["FROM_IMAGE=yes"])
        store("tools:1", busybox(), Cmd=["sleep", "9999"])
        yield home


def search(*options: str, user: Any = ()) -> tuple[int, str]:
    command = [*user, sys.executable, "-m", "kube_actors", "test", "--from=../chart", "--no-cache"]
    command += ["--schedules=1", "--settle=20", *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.returncode, done.stderr + done.stdout


def image_test(*settings: str) -> OperatorTest:
    deployment = read_deployment("../chart", namespace="shop", settings=settings)
    operator = OperatorImage(args=["--more"])
    return OperatorTest(operator, deployment=deployment, steps=["../sample.yaml"])


def test_the_operator_image_runs_with_its_init_container_sidecar_and_volumes() -> None:
    record = run_once(image_test(), 0)
    assert record.symptoms == {}, record.log
    (data,) = (obj["data"] for key, obj in record.end.items() if str(key) == "configmaps shop/a")
    assert data == {
        "color": "blue",
        "sidecar": "hello",
        "init": "once",
        "process": "65532 [--namespace=shop --more]yes",
    }
    assert "the sidecar proxy has exited with code 3" in record.log
    assert list(record.files) == ["/shared/starts"]
    texts = [remark.text for remark in record.remarks]
    assert "idle time was skipped" in texts
    assert not any("other containers do not" in text for text in texts)


@pytest.mark.parametrize("is_mended", [False, True])
def test_a_non_root_user_can_run_an_operator_image_and_find_its_crash_recovery_bug(
    home: Path, is_mended: bool
) -> None:
    if os.geteuid():
        pytest.skip("only root can become another user")
    subprocess.run(["chown", "-Rh", f"{UID}:{UID}", home], check=True)
    user = as_user(home, has_subordinate_ids=not is_mended)
    user += ["env", f"KUBE_ACTORS_IMAGES={home}/store"]
    options = ("--example=../sample.yaml", f"--env=MENDED={'1' * is_mended}", *CRASH)
    # A simulated node lacks the image of the operator's pod, which may not be pulled.
    options += ("--operator-image", "--without=goal") if is_mended else ("--runtime=oci",)
    code, output = search(*options, user=user)
    assert code == (0 if is_mended else 1), output
    assert "simulated" not in output
    if not is_mended:
        assert "--operator-image  # the operator's source code was not found" in output
        assert "final-state: pods default/a: there are 0, not 1" in output
        assert re.search("kube-actors test --operator-image .*--runtime oci.* --inject", output)


def test_real_pods_are_not_replaced_by_simulated_ones_if_an_image_is_missing() -> None:
    code, output = search("--runtime=oci", "--scenario=steps", "--runs=0")
    assert code == 2, output
    assert "the image never-built:1 of the pod offered could not be fetched" in output
    assert "without --runtime" in output


def test_a_charts_sample_resource_is_tested_even_if_a_sidecars_image_is_missing() -> None:
    options = ("--scenario=steps", "--runs=0", "--set=sidecar=none:1", "--json")
    code, output = search("--operator-image", "--discover", *options)
    assert code == 2, output
    assert "apply widget/offered" in output
    assert "the sidecar proxy is not run, as the image none:1 could not be fetched" in output
    assert "the test ran without the sidecar proxy" in output
    assert "\nverdict: not tested: goal: an image is missing" in output


@pytest.mark.parametrize("has_other_ids", [False, True])
def test_notes_name_the_settings_of_the_operators_pod_that_have_no_effect(
    monkeypatch: pytest.MonkeyPatch, has_other_ids: bool
) -> None:
    monkeypatch.setattr(standalone_pod, "has_other_ids", lambda: has_other_ids, raising=False)

    def notes(**container: Any) -> list[str]:
        pod = {"metadata": {}, "spec": {"containers": [{"name": "a", **container}]}}
        return standalone_pod.find_images(pod, standalone_pod.find_image)[1]

    assert notes(image="tools:1", resources={"requests": {"cpu": "1"}}) == []
    assert notes(image="tools:1", livenessProbe={"exec": {}}, resources={"limits": {"cpu": 1}}) == [
        "these settings of the pod have no effect: livenessProbe, limits"
    ]
    as_user = notes(image="tools:1", securityContext={"runAsUser": 7})
    assert as_user == notes(image="shop:1")
    assert ("owns all its files" in str(as_user)) != has_other_ids


def test_a_crd_missing_from_the_chart_is_an_error_that_names_the_crd() -> None:
    code, output = search("--operator-image", "--example=../sample.yaml", "--env=NEEDS_ISSUERS=1")
    assert code == 2, output
    assert re.search(r"the CRD of Issuer \(other.example/v1\).* --setup FILE", output)


def test_a_missing_image_is_an_error_before_any_run() -> None:
    with pytest.raises(InvalidTest, match="the image absent:1 could not be fetched"):
        image_test("image=absent:1")


def test_rebuilding_the_operator_image_changes_the_cache_fingerprint(manager: bytes) -> None:
    before = fingerprint(image_test(), ())
    assert fingerprint(image_test(), ()) == before
    store("shop:1", manager, Entrypoint=["/manager"], User="7")
    assert fingerprint(image_test(), ()) != before


def test_a_crash_looping_sidecar_is_named_in_the_violation() -> None:
    test = image_test("sidecarStart=true")
    test.steps = []
    symptom = run_once(test, 0).symptoms["goal"]
    assert (symptom.kind, symptom.subject) == (IncidentType.SIDECAR_CRASHING, "proxy")
