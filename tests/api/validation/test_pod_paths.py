"""Every path that a pod names below a directory: none leads out of it, or to what is reserved."""

from typing import Any

import pytest

from tests.api.objects import RICH_POD, created

ITEM = {"key": "k", "path": "?"}
FIELD = {"path": "?", "fieldRef": {"fieldPath": "metadata.name"}}
PLACES: list[tuple[str, dict[str, Any]]] = [
    ("configMap.items[0].path", {"configMap": {"name": "c", "items": [ITEM]}}),
    ("secret.items[0].path", {"secret": {"secretName": "s", "items": [ITEM]}}),
    ("downwardAPI.path", {"downwardAPI": {"items": [FIELD]}}),
    ("projected.path", {"projected": {"sources": [{"serviceAccountToken": {"path": "?"}}]}}),
    *(
        (f"projected.sources[0].{path}", {"projected": {"sources": [source]}})
        for path, source in [
            ("configMap.items[0].path", {"configMap": {"name": "c", "items": [ITEM]}}),
            ("secret.items[0].path", {"secret": {"name": "s", "items": [ITEM]}}),
            ("downwardAPI.path", {"downwardAPI": {"items": [FIELD]}}),
        ]
    ),
]
FAULTS = [
    ("../x", "must not contain '..'"),
    ("a/../x", "must not contain '..'"),
    ("/etc/passwd", "must be a relative path"),
    ("..data", "must not start with '..'"),
]


def filled(value: Any, text: str) -> Any:
    if isinstance(value, dict):
        return {name: filled(each, text) for name, each in value.items()}
    if isinstance(value, list):
        return [filled(each, text) for each in value]
    return text if value == "?" else value


@pytest.mark.parametrize(("text", "said"), FAULTS)
@pytest.mark.parametrize(("place", "source"), PLACES)
def test_a_file_of_a_volume_stays_in_it(
    place: str, source: dict[str, Any], text: str, said: str
) -> None:
    volume = {"name": "extra", **filled(source, text)}
    spec = {**RICH_POD["spec"], "volumes": [*RICH_POD["spec"].get("volumes", []), volume]}
    at = f"spec.volumes[{len(spec['volumes']) - 1}].{place}"
    wrong = created({**RICH_POD, "spec": spec})
    assert f'{at}: Invalid value: "{text}": {said}' in wrong
    fine = filled(source, "a/..b")
    spec = {**spec, "volumes": [*spec["volumes"][:-1], {"name": "extra", **fine}]}
    assert not [each for each in created({**RICH_POD, "spec": spec}) if place in each]


@pytest.mark.parametrize("key", ["subPath", "subPathExpr"])
@pytest.mark.parametrize(("text", "said"), FAULTS[:3])
def test_a_part_of_a_volume_stays_in_it(key: str, text: str, said: str) -> None:
    spec = {**RICH_POD["spec"], "volumes": [{"name": "v", "emptyDir": {}}], "initContainers": []}
    mount = {"name": "v", "mountPath": "/v", key: text}
    spec["containers"] = [{"name": "c", "image": "x", "volumeMounts": [mount]}]
    at = f"spec.containers[0].volumeMounts.{key}"
    assert f'{at}: Invalid value: "{text}": {said}' in created({**RICH_POD, "spec": spec})


def test_a_host_path_does_not_go_up() -> None:
    volume = {"name": "v", "hostPath": {"path": "/a/../b"}}
    spec = {**RICH_POD["spec"], "volumes": [volume]}
    said = "spec.volumes[0].hostPath.path: Invalid value: \"/a/../b\": must not contain '..'"
    assert said in created({**RICH_POD, "spec": spec})
