"""The files in the operator's volumes are part of the compared state."""

from pathlib import Path

import pytest

from kube_actors.operators import OperatorTest, read_deployment, search
from kube_actors.operators.deployment.volumes import summarize, unseen_mounts
from tests.operators.scripts import ORDER, QUICK, manifests, script

FORGETFUL = """
open("/shop-data/starts.log", "a").write(time.ctime() + " started\\n")
known = next(polls())
for names in polls():
    for name in names - known:
        open("/shop-data/" + name, "w").close()
    known = names
"""


@pytest.mark.system
@pytest.mark.parametrize(
    ("ignore", "missing"),
    [
        ((), ["/shop-data/order"]),
        ("volume-files/shop-data/o*", []),
    ],
)
@pytest.mark.usefixtures("no_workloads")
def test_a_file_missing_from_the_operators_volume_after_a_fault_is_a_finding(
    folder: Path, ignore: str, missing: list[str]
) -> None:
    container = {"volumeMounts": [{"name": "data", "mountPath": "/shop-data"}]}
    deployment = read_deployment(manifests(container, volumes=[{"name": "data", "emptyDir": {}}]))
    test = OperatorTest(
        script(folder, FORGETFUL), deployment=deployment, steps=[ORDER], ignore=ignore, **QUICK
    )
    findings = search(test, inject=["kill:operator,step=1"]).findings
    assert [row.key.name for finding in findings for row in finding.differences] == missing


@pytest.mark.parametrize(
    ("one", "other", "equal"),
    [
        (b"size: 1", b"size: 2", False),
        (b"# 2026-01-01T00:00:00Z\nsize: 1", b"# 2026-01-02T00:00:09Z\nsize: 1", True),
        (b"# 2026-01-01T00:00:00Z\nsize: 1", b"# 2026-01-01T00:00:00Z\nsize: 2", False),
        (b"10:00:00 start\n", b"10:00:00 start\n10:00:05 start\n", True),
        (b"SQLite\0a", b"SQLite\0b", True),
    ],
)
def test_file_comparison_ignores_timestamps_logs_and_binary_content(
    one: bytes, other: bytes, equal: bool
) -> None:
    assert (summarize(one) == summarize(other)) is equal


@pytest.mark.system
@pytest.mark.parametrize(
    ("mount", "reason"),
    [
        ("/tmp", "files in the volume at /tmp are not compared"),
        ("/shop-data", "do not count as work: /shop-data/order.log"),
    ],
)
@pytest.mark.usefixtures("no_workloads")
def test_verdict_names_the_ignored_files_if_they_are_all_that_the_operator_wrote(
    folder: Path, mount: str, reason: str
) -> None:
    main = """
    if os.path.isdir("/shop-data"):
        open("/shop-data/order.log", "w").close()
    for names in polls():
        pass
    """
    container = {"volumeMounts": [{"name": "data", "mountPath": mount}]}
    deployment = read_deployment(manifests(container, volumes=[{"name": "data", "emptyDir": {}}]))
    test = OperatorTest(script(folder, main), deployment=deployment, steps=[ORDER], **QUICK)
    text = str(search(test))
    assert "writes nothing" in text
    assert reason in text


@pytest.mark.parametrize(("is_process", "unseen"), [(False, ["/tmp"]), (True, ["/tmp", "/usr"])])
def test_a_pod_volume_is_not_mounted_over_an_existing_directory_of_the_host(
    monkeypatch: pytest.MonkeyPatch, is_process: bool, unseen: list[str]
) -> None:
    monkeypatch.setattr("os.path.isdir", lambda path: path == "/usr")
    mounts = [{"name": "data", "mountPath": path} for path in ("/tmp", "/usr", "/shop-data")]
    spec = {"volumes": [{"name": "data"}], "containers": [{"volumeMounts": mounts}]}
    assert unseen_mounts({"spec": spec}, is_process=is_process) == unseen
