"""A missing Linux feature is reported with its consequence and its remedy."""

import os
import subprocess
import sys

import pytest

from kube_actors.host import user_ids
from kube_actors.host.features import FEATURES, namespaces
from kube_actors.host.user_ids import parse_ranges
from tests.support.namespaces import offline, without_namespaces
from tests.support.powerless import powerless


def test_subordinate_id_ranges_match_by_user_name_or_uid_and_do_not_overlap():
    text = "bob:1:9\nann:100:50\n# ann:1:1\n7:200:10\nann:149:9\nann:x:1\nann:300:0\nann\n"
    assert parse_ranges(text, ("ann", "7")) == [(100, 50), (200, 10), (150, 8)]


@pytest.mark.parametrize(
    ("setting", "value", "remedy"),
    [
        ("kernel.apparmor_restrict_unprivileged_userns", "1", "unprivileged_userns=0"),
        ("kernel.unprivileged_userns_clone", "0", "userns_clone=1"),
        ("kernel.unprivileged_userns_clone", "1", "--privileged"),
    ],
)
def test_the_remedy_names_the_sysctl_that_forbids_user_namespaces(
    monkeypatch, setting, value, remedy
):
    monkeypatch.setattr(namespaces, "sysctl", lambda name: value if name == setting else "")
    monkeypatch.setattr(namespaces, "in_container", lambda: True)
    assert namespaces._denied("mount: denied").remedy.endswith(remedy)


def doctor(prefix):
    command = [*prefix, sys.executable, "-m", "kube_actors", "doctor"]
    return subprocess.check_output(command, text=True)


@pytest.mark.system("runc")
def test_doctor_reports_working_features_and_a_remedy_for_each_missing_feature():
    if os.geteuid() == 0:
        wanted = {f"yes  {each.name}" for each in FEATURES if each.name != "cgroups"}
        assert wanted <= set(doctor(()).splitlines())
    output = doctor(without_namespaces())
    assert "no   mount and PID namespaces: unshare" in output
    assert "without it: no image runs" in output
    assert "to fix it: sudo sysctl user.max_user_namespaces=" in output


POD = """
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  volumes: [%s]
  containers: [{name: app, image: busybox, args: [sh, -c, "%s"], volumeMounts: [%s]}]
"""
CHAOS = "chaos run --skip-idle --masters 1 --nodes 1 --recover 20s -f"


@pytest.mark.system("runc")
@pytest.mark.parametrize(
    ("words", "code", "expected"),
    [
        ("doctor", 0, "no   network namespaces: Operation not permitted"),
        ("run -- true", 2, "pods cannot have their own namespaces here (mount"),
        ("run --runtime oci -- true", 2, "real images need mount and PID namespaces"),
        (f"{CHAOS} volume.yaml --runtime oci", 2, "real images need mount and PID namespaces"),
        (f"{CHAOS} volume.yaml --client client.py", 2, "to fix it"),
        (f"{CHAOS} volume.yaml", 2, "pods cannot have their own namespaces here (mount"),
        ("up --listen 127.0.0.1:0", 2, "pods cannot have their own namespaces here (mount"),
        (
            f"{CHAOS} volume.yaml --isolation auto",
            2,
            "perhaps only for lack of mount and PID namespaces",
        ),
        (f"{CHAOS} broken.yaml --isolation auto", 1, "no fault: FAILED"),
    ],
)
def test_a_host_that_denies_namespaces_gives_a_setup_error_but_a_broken_pod_still_fails(
    tmp_path, words, code, expected
):
    volume = "{name: v, emptyDir: {}}", "cd /volume && sleep 999", "{name: v, mountPath: /volume}"
    (tmp_path / "volume.yaml").write_text(POD % volume)
    (tmp_path / "broken.yaml").write_text(POD % ("", "exit 1", ""))
    (tmp_path / "client.py").write_text("def write(value): pass\ndef read(): return []")
    command = [*offline(), *powerless(as_user=True), sys.executable, "-m", "kube_actors"]
    done = subprocess.run(
        [*command, *words.split()], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    output = done.stdout + done.stderr
    assert (done.returncode, expected in output, "Traceback" in output) == (code, True, False), (
        output
    )


@pytest.mark.linux("subordinate IDs")
@pytest.mark.parametrize(("tracer", "remedy"), [(0, "sandbox"), (7, "unshare --map-auto")])
def test_unshare_is_advised_if_a_tracer_prevents_mapping_subordinate_ids(
    monkeypatch, tracer, remedy
):
    monkeypatch.setattr(namespaces, "has_other_ids", lambda: False)
    monkeypatch.setattr(namespaces, "find_program", str)
    monkeypatch.setattr(namespaces, "granted_ranges", lambda kind: [(1, 1)])
    monkeypatch.setattr(user_ids, "granted_ranges", lambda kind: [(1, 1)])
    monkeypatch.setattr(namespaces.NAMESPACES, "lack", lambda: None)
    monkeypatch.setattr(namespaces, "_try", lambda *_, **__: "newuidmap failed")
    monkeypatch.setattr(namespaces.Path, "read_bytes", lambda _: b"\nTracerPid:\t%d\n" % tracer)
    assert remedy in namespaces._subordinate_ids().remedy
