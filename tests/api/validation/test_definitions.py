"""What is wrong with a CustomResourceDefinition, told as apiextensions-apiserver tells it."""

from typing import Any

import pytest

from kube_actors.api import BUILTIN
from kube_actors.api.defaults import apply_defaults
from kube_actors.api.strategy import prepare_for_create, prepare_for_update
from kube_actors.api.validation import validate_create, validate_update

KIND = BUILTIN.find("crd")
SCHEMA = "spec.validation.openAPIV3Schema"
STRING = {"type": "string"}


def definition(*versions: dict[str, Any], **spec: Any) -> dict[str, Any]:
    names = {"plural": "tabs", "kind": "Tab", **spec.pop("names", {})}
    given = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "tabs.example.com", "uid": "u"},
        "spec": {"group": "example.com", "names": names, "scope": "Cluster", **spec},
    }
    given["spec"]["versions"] = list(versions) or [version()]
    return prepare_for_create(KIND, apply_defaults(KIND, given))


def version(name: str = "v1", **more: Any) -> dict[str, Any]:
    schema = more.pop("schema", {"type": "object"})
    given = {"name": name, "served": True, "storage": name == "v1"}
    return {**given, "schema": {"openAPIV3Schema": schema}, **more}


def wrong(obj: dict[str, Any]) -> list[str]:
    return [str(cause) for cause in validate_create(KIND, obj)]


def test_a_plain_definition_is_valid_and_stores_its_version() -> None:
    found = definition()
    assert wrong(found) == []
    assert found["status"] == {
        "acceptedNames": {"kind": "", "plural": ""},
        "storedVersions": ["v1"],
    }
    assert found["spec"]["names"] == {
        "plural": "tabs",
        "kind": "Tab",
        "singular": "tab",
        "listKind": "TabList",
    }


@pytest.mark.parametrize(
    ("schema", "expected"),
    [
        ({}, [f"{SCHEMA}.type: Required value: must not be empty at the root"]),
        (
            {"type": "object", "properties": {"a": {}}},
            [
                f"{SCHEMA}.properties[a].type: Required value: must not be empty for specified "
                "object fields"
            ],
        ),
        (
            {"type": "object", "properties": {"a": {"type": "array"}}},
            [f"{SCHEMA}.properties[a].items: Required value: must be specified"],
        ),
        (
            {"type": "object", "anyOf": [{"properties": {"b": {"type": "string"}}}]},
            [
                f"{SCHEMA}.anyOf[0].properties[b].type: Forbidden: must be empty to be structural",
                f"{SCHEMA}.properties[b]: Required value: because it is defined in "
                f"{SCHEMA}.anyOf[0].properties[b]",
            ],
        ),
        (
            {"type": "object", "properties": {"a": {"type": "string", "default": 1}}},
            [
                f'{SCHEMA}.properties[a].default: Invalid value: "integer":  in body must be of '
                'type string: "integer"'
            ],
        ),
        (
            {"type": "object", "properties": {"a": {"type": "object", "default": {"b": 1}}}},
            [
                f'{SCHEMA}.properties[a].default: Invalid value: {{"b":1}}: must not have unknown '
                "fields"
            ],
        ),
        (
            {"type": "object", "properties": {"metadata": {"type": "object", "nullable": True}}},
            [
                f"{SCHEMA}.properties[metadata]: Forbidden: must not specify anything other than "
                "name and generateName, but metadata is implicitly specified"
            ],
        ),
        (
            {"type": "object", "properties": {"a": {"type": "string", "pattern": "(?=a)"}}},
            [
                f'{SCHEMA}.properties[a].pattern: Invalid value: "(?=a)": must be a valid regular '
                "expression, but isn't: error parsing regexp: invalid or unsupported Perl syntax: "
                "`(?=`"
            ],
        ),
        (
            {"type": "object", "properties": {"a": {"type": "text"}}},
            [
                f'{SCHEMA}.properties[a].type: Unsupported value: "text": supported values: '
                '"array", "boolean", "integer", "number", "object", "string"'
            ],
        ),
        (
            {
                "type": "object",
                "properties": {
                    "a": {
                        "type": "array",
                        "x-kubernetes-list-type": "map",
                        "x-kubernetes-list-map-keys": ["k"],
                        "items": {"type": "object", "properties": {"k": STRING}},
                    }
                },
            },
            [
                f"{SCHEMA}.properties[a].items.properties[k].default: Required value: this "
                "property is in x-kubernetes-list-map-keys, so it must have a default or be a "
                "required property"
            ],
        ),
        (
            {"type": "object", "additionalProperties": STRING},
            [f"{SCHEMA}.additionalProperties: Forbidden: must not be used at the root"],
        ),
    ],
)
def test_a_schema_must_be_structural_and_its_defaults_valid(
    schema: dict[str, Any], expected: list[str]
) -> None:
    assert wrong(definition(version(schema=schema))) == expected


COLUMN = {"name": "A", "type": "string", "jsonPath": ".a"}


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (
            definition(names={"plural": "cabs"}),
            'metadata.name: Invalid value: "tabs.example.com": must be '
            'spec.names.plural+"."+spec.group',
        ),
        (
            definition(group="example"),
            'spec.group: Invalid value: "example": should be a domain with at least one dot',
        ),
        (
            definition(scope="Galaxy"),
            'spec.scope: Unsupported value: "Galaxy": supported values: "Cluster", "Namespaced"',
        ),
        (
            definition(names={"listKind": "Tab"}),
            'spec.names.listKind: Invalid value: "Tab": kind and listKind may not be the same',
        ),
        (
            definition(version(additionalPrinterColumns=[{**COLUMN, "type": "text"}])),
            'spec.additionalPrinterColumns[0].type: Invalid value: "text": must be one of '
            "boolean,date,integer,number,string",
        ),
        (
            definition(version(additionalPrinterColumns=[{**COLUMN, "jsonPath": "a"}])),
            'spec.additionalPrinterColumns[0].JSONPath: Invalid value: "a": must be a simple json '
            "path starting with .",
        ),
        (
            definition(version(selectableFields=[{"jsonPath": ".spec.a"}])),
            'spec.selectableFields[0].jsonPath: Invalid value: ".spec.a": is an invalid path: does '
            "not refer to a valid field",
        ),
        (
            definition(version(subresources={"scale": {"specReplicasPath": ".a"}})),
            'spec.subresources.scale.specReplicasPath: Invalid value: ".a": should be a json path '
            "under .spec",
        ),
        (
            definition(version(), version("v2", schema={"type": "string"})),
            'spec.versions[1].schema.openAPIV3Schema.type: Invalid value: "string": must be object '
            "at the root",
        ),
        (
            definition(conversion={"strategy": "Webhook"}),
            "spec.conversion.webhookClientConfig: Required value: required when strategy is set to "
            "Webhook",
        ),
        (
            definition(preserveUnknownFields=True),
            "spec.preserveUnknownFields: Invalid value: true: cannot set to true, set "
            "x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead",
        ),
        (
            definition(version(deprecationWarning="old")),
            'spec.versions[0].deprecationWarning: Invalid value: "old": can only be set for '
            "deprecated versions",
        ),
    ],
)
def test_each_part_is_checked(given: dict[str, Any], expected: str) -> None:
    assert expected in wrong(given)


def test_groups_of_kubernetes_need_an_approval() -> None:
    given = definition(group="x.k8s.io")
    given["metadata"]["name"] = "tabs.x.k8s.io"
    (fault,) = wrong(given)
    assert fault.startswith("metadata.annotations[api-approved.kubernetes.io]: Required value: ")
    given["metadata"]["annotations"] = {"api-approved.kubernetes.io": "unapproved, a test"}
    assert wrong(given) == []


def test_what_objects_are_found_by_stays_once_they_may_exist() -> None:
    old = definition()
    old["status"]["conditions"] = [{"type": "Established", "status": "True"}]

    def refused(**spec: Any) -> list[str]:
        new = {**old, "spec": {**old["spec"], **spec}}
        new = prepare_for_update(KIND, new, old)
        return [str(cause) for cause in validate_update(KIND, new, old)]

    assert refused(scope="Namespaced") == [
        'spec.scope: Invalid value: "Namespaced": field is immutable'
    ]
    gone = refused(versions=[version("v2", storage=True)])
    assert gone[0].startswith("status.storedVersions[0]: Invalid value: ")
    assert "v1 was previously a storage version" in gone[0]
    both = [version("v1", storage=False), version("v2", storage=True)]
    assert refused(versions=both) == []
