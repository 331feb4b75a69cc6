"""The document of OpenAPI v2 is that from which Kubernetes' official client was generated."""

import json
import re
from functools import cache
from pathlib import Path
from typing import Any

import attrs
import pytest
from kubernetes import client

from kube_actors.api import BUILTIN, Kinds
from kube_actors.api.openapi import swagger
from tests.api.openapi.test_openapi import references
from tests.api.test_discovery import WIDGET

NOT_SERVED = {"shardSelector"}


def document(kinds: Kinds = BUILTIN) -> dict[str, Any]:
    found: dict[str, Any] = json.loads(swagger(kinds))
    return found


def in_snake_case(text: str) -> str:
    border = r"(?<=[a-z0-9])[A-Z]|(?<=[A-Z])[A-Z](?=[a-z])"
    return re.sub(border, lambda match: f"_{match[0]}", text).lower()


@cache
def method_sources(group: str) -> dict[str, str]:
    """Read an API class's methods by name. Importing and inspecting them all takes ten seconds."""
    text = (Path(client.__file__).parent / "api" / f"{in_snake_case(group)}_api.py").read_text()
    assert f"\nclass {group}Api" in text
    return {source.partition("(")[0]: source for source in text.split("\n    def ")[1:]}


@pytest.mark.system
def test_every_operation_is_a_method_of_the_official_client() -> None:
    count, whole = 0, document()
    shared = {f"#/parameters/{name}": each for name, each in whole["parameters"].items()}
    for path, operations in whole["paths"].items():
        if path.startswith("/apis/metrics.k8s.io"):
            # With Kubernetes another server has it, which the client was not generated from.
            continue
        if "/watch/" in path:
            # Its makers take these out.
            continue
        for method in operations.keys() - {"parameters"}:
            told = operations[method]
            [tag] = told["tags"]
            group = "".join(word[:1].upper() + word[1:] for word in tag.split("_"))
            name = in_snake_case(told["operationId"].replace(group, "", 1))
            source = method_sources(group)[f"_{name}_serialize"]
            assert f"resource_path='{path}'" in source
            assert f"method='{method.upper()}'" in source
            assert f"\n        {told['description']}\n" in method_sources(group)[name]
            asked = set(re.findall(r"_query_params.append\(\('(\w+)'", source))
            given = [
                shared[each["$ref"]] if "$ref" in each else each for each in told["parameters"]
            ]
            mine = {each["name"] for each in given if each["in"] == "query"}
            assert asked - NOT_SERVED == mine, name
            assert ("body" in {each["in"] for each in given}) == ("body," in source)
            count += 1
    assert count > 500


def test_the_old_paths_of_watches_are_there_by_their_names() -> None:
    paths = document()["paths"]
    found = {path: paths[path]["get"]["operationId"] for path in paths if "/watch/" in path}
    assert {path: name for path, name in found.items() if "/pods" in path} == {
        "/api/v1/watch/namespaces/{namespace}/pods": "watchCoreV1NamespacedPodList",
        "/api/v1/watch/namespaces/{namespace}/pods/{name}": "watchCoreV1NamespacedPod",
        "/api/v1/watch/pods": "watchCoreV1PodListForAllNamespaces",
    }
    assert len(set(found.values())) == len(found)


@pytest.mark.system
def test_every_definition_has_the_fields_of_the_official_clients_model() -> None:
    definitions = document()["definitions"]
    for kind in BUILTIN.all():
        model = getattr(client, kind.version.capitalize() + kind.kind, None)
        if model is not None:
            # The client is a release ahead.
            assert set(definitions[kind.schema]["properties"]) <= set(model.attribute_map.values())
    targets = {
        f"#/{part}/{name}" for part in ("definitions", "parameters") for name in document()[part]
    }
    assert references(document()) <= targets


def test_openapi_v2_query_parameters_are_refs_except_dry_run_and_field_validation() -> None:
    patch = document()["paths"]["/api/v1/namespaces/{name}"]["patch"]
    assert [each.get("$ref") or each["name"] for each in patch["parameters"]] == [
        *("#/parameters/pretty", "dryRun", "#/parameters/fieldManager", "fieldValidation"),
        *("#/parameters/force", "body"),
    ]


def test_a_custom_kind_is_in_it_as_v2_can_say_it() -> None:
    within = {
        "type": "object",
        "required": ["size", "spare"],
        "properties": {
            "size": {"type": "integer", "minimum": 1, "description": "How large."},
            "spare": {"type": "string", "nullable": True},
            "any": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
            "port": {"x-kubernetes-int-or-string": True, "anyOf": [{"type": "integer"}]},
        },
    }
    schema = {"type": "object", "properties": {"spec": within}}
    found = document(BUILTIN.with_kind(attrs.evolve(WIDGET, definition=schema)))
    assert "/apis/example.com/v1/widgets/{name}/scale" in found["paths"]
    widget = found["definitions"]["com.example.v1.Widget"]
    assert widget["properties"]["metadata"]["$ref"].startswith("#/definitions/")
    assert "representation of an object" in widget["properties"]["apiVersion"]["description"]
    assert widget["properties"]["spec"] == {
        "type": "object",
        "required": ["size"],
        "properties": {
            "size": {"type": "integer", "minimum": 1, "description": "How large."},
            "spare": {},
            "any": {"x-kubernetes-preserve-unknown-fields": True},
            "port": {"x-kubernetes-int-or-string": True},
        },
    }
    assert "com.example.v1.Widget" not in document()["definitions"]


def test_a_custom_kind_that_keeps_any_field_is_just_an_object() -> None:
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    found = document(BUILTIN.with_kind(attrs.evolve(WIDGET, definition=schema)))
    widget = found["definitions"]["com.example.v1.Widget"]
    assert widget.pop("x-kubernetes-group-version-kind")
    assert widget == {"type": "object"}


def test_the_metadata_of_a_custom_kind_and_of_its_list_is_described() -> None:
    widget = attrs.evolve(WIDGET, schema="widgets.example.com/v1#described")
    found = document(BUILTIN.with_kind(widget))["definitions"]
    for name, text in (("Widget", "Standard object's metadata"), ("WidgetList", "Standard list")):
        metadata = found[f"com.example.v1.{name}"]["properties"]["metadata"]
        assert metadata["description"].startswith(text)
        assert metadata["$ref"].startswith("#/definitions/")


def test_no_object_in_the_document_has_a_key_twice() -> None:
    def distinct(pairs):
        assert len(dict(pairs)) == len(pairs)
        return dict(pairs)

    kinds = BUILTIN.with_kind(WIDGET)
    same = swagger(kinds)
    other = b'{"paths": {"/apis/other/": {}}, "definitions": {}}'
    found = json.loads(swagger(kinds, (same, other, other)), object_pairs_hook=distinct)
    assert found["paths"].keys() - json.loads(same)["paths"].keys() == {"/apis/other/"}
