"""Statuses and events say what a real kubelet (1.34, on containerd) said of the same pods."""

import pytest

from tests.node.real.site import Site, box

pytestmark = pytest.mark.system


def test_a_status_names_its_mounts_and_an_event_its_sort_of_container(site: Site) -> None:
    mounts = """volumeMounts: [{name: v, mountPath: /v},
        {name: v, mountPath: /r, readOnly: true, recursiveReadOnly: IfPossible}]"""
    first = box("i", "true", "")
    spec = f"initContainers: [{first}], volumes: [{{name: v, emptyDir: {{}}}}]"
    (status,) = site.running("a", "exec sleep 999", mounts, spec)["status"]["containerStatuses"]
    assert status["volumeMounts"][:2] == [
        {"name": "v", "mountPath": "/v"},
        {"name": "v", "mountPath": "/r", "readOnly": True, "recursiveReadOnly": "Enabled"},
    ]

    def places() -> set[str]:
        events = site.cluster.items("events", site.namespace)
        return {each["involvedObject"].get("fieldPath", "") for each in events} - {""}

    site.comes(places, {"spec.initContainers{i}", "spec.containers{c}"})


def test_a_volume_that_cannot_be_made_is_named(site: Site) -> None:
    mount, volume = "volumeMounts: [{name: v, mountPath: /v}]", "{name: v, configMap: {name: nope}}"
    site.pod("a", "true", mount, f"volumes: [{volume}]")
    said = 'MountVolume.SetUp failed for volume "v" : configmap "nope" not found'
    site.comes(lambda: site.events("FailedMount"), [said])


def test_a_deadline_that_has_passed_is_told(site: Site) -> None:
    site.pod("a", "exec sleep 999", "", "activeDeadlineSeconds: 1")
    said = "Pod was active on the node longer than the specified deadline"
    site.comes(lambda: site.events("DeadlineExceeded"), [said])
