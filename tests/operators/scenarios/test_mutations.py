"""The changes that are generated from an example and its schema."""

import re
from random import Random
from typing import Any

import jsonschema_rs
import orjson
import pytest

from kube_actors.api import Kind
from kube_actors.api.definitions import served_kinds
from kube_actors.api.patterns import example_matches
from kube_actors.client import objects_of
from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.scenarios.mutations import Mutation, mutations_of
from tests.operators.widgets import CRD, widget

INTEGER, STRING = {"type": "integer"}, {"type": "string"}


def kind_with(spec: dict[str, Any]) -> Kind:
    (crd,) = objects_of(CRD)
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"] = spec
    names = {**crd["spec"]["names"], "listKind": "WidgetList"}
    conditions = [{"type": "Established", "status": "True"}]
    status = {"acceptedNames": names, "conditions": conditions}
    return served_kinds(orjson.dumps({**crd, "status": status}))[0]


def obj(required: Any = (), rule: str = "", **properties: Any) -> dict[str, Any]:
    rules = {"x-kubernetes-validations": [{"rule": rule}]} if rule else {}
    return {"type": "object", "required": list(required), "properties": properties, **rules}


def mutations(schema: dict[str, Any], **spec: Any) -> list[Mutation]:
    return list(mutations_of(kind_with(schema), widget(**spec)))


def described(schema: dict[str, Any], **spec: Any) -> list[str]:
    return [
        f"{mutation.action} {mutation.field[5:]} {mutation.value_text}"
        for mutation in mutations(schema, **spec)
    ]


@pytest.mark.parametrize(
    ("schema", "spec", "expected"),
    [
        (
            obj(["n"], n={**INTEGER, "minimum": 1, "maximum": 3}),
            {"n": 2},
            ["change n 3", "change n 1"],
        ),
        (
            obj(on={"type": "boolean"}),
            {"on": True},
            ["change on false", "toggle on false", "remove on true", "add on true"],
        ),
        (obj(on={"type": "boolean", "default": True}), {}, ["add on false", "remove on false"]),
        (
            obj(["e"], e={**STRING, "enum": ["a", "b", "c"]}),
            {"e": "b"},
            ['change e "a"', 'change e "c"'],
        ),
        (
            obj(["cpu"], cpu={**STRING, "pattern": "^[0-9]+m?$"}),
            {"cpu": "50m"},
            ['change cpu "100m"', 'rollback cpu "100000"', 'repair cpu "100000"'],
        ),
        (
            obj(id={**STRING, "pattern": "^[A-Z]{2}-[0-9]$"}),
            {},
            ['add id "AA-1"', 'remove id "AA-1"'],
        ),
        (
            obj(tls=obj(["port"], port=INTEGER)),
            {},
            ["add tls.port 8081", "remove tls.port 8081"],
        ),
        (
            obj(["l"], l={"type": "array", "items": {**STRING, "enum": ["a", "b"]}}),
            {"l": ["a"]},
            [
                *('change l ["a","b"]', 'shrink l ["a","b"]', 'change l[0] "b"'),
                *('remove l[0] "a"', 'add l[0] "a"'),
            ],
        ),
    ],
)
def test_mutations_change_add_and_remove_each_field_as_its_schema_allows(
    schema: Any, spec: Any, expected: Any
) -> None:
    assert described(schema, **spec) == expected


def test_mutations_obey_the_crds_cel_validation_and_transition_rules() -> None:
    fixed = {**STRING, "x-kubernetes-validations": [{"rule": "self == oldSelf"}]}
    grows = {**INTEGER, "x-kubernetes-validations": [{"rule": "self >= oldSelf"}]}
    spec = {"name": "a", "low": 2, "high": 2}
    schema = obj(
        spec, "self.low <= self.high", name=fixed, low={**INTEGER, "minimum": 1}, high=grows
    )
    assert described(schema, **spec) == ["change low 1", "change high 3", "change high 4"]


def test_a_spec_without_a_schema_is_mutated_using_the_fields_of_the_example_resource() -> None:
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    assert described(schema, image="db:7") == [
        'change image "db:8"',
        'remove image "db:7"',
        'add image "db:7"',
        'rollback image "Not a valid value!"',
        'repair image "Not a valid value!"',
    ]


@pytest.mark.parametrize(
    "pattern", [r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$", r"^(\d+(ms|s))+$", r"^v\d+\.\d+$", r"^[^/]+/x$"]
)
def test_generated_example_strings_match_the_schema_pattern(pattern: str) -> None:
    examples = example_matches(pattern)
    assert len(examples) > 1
    assert all(re.search(pattern, example) for example in examples)


def random_schema(random: Random, depth: int) -> tuple[dict[str, Any], Any]:
    """Return a schema and a value that it accepts."""
    low = random.randint(-3, 900)
    leaves: list[tuple[dict[str, Any], Any]] = [
        ({**INTEGER, "minimum": low, "maximum": low + random.randint(0, 4)}, low),
        ({**STRING, "maxLength": random.randint(2, 8), "minLength": 2}, "ab"),
        ({**STRING, "pattern": "^[x-z]+[0-9]$"}, "x9"),
        ({"type": "boolean"}, False),
    ]
    if not depth or random.random() < 0.3:
        return random.choice(leaves)
    children = {name: random_schema(random, depth - 1) for name in ("a", "b", "c")}
    present = [name for name in children if random.random() < 0.6]
    properties = {name: schema for name, (schema, _) in children.items()}
    schema = obj(present[: random.randint(0, 2)], **properties)
    value = {name: children[name][1] for name in present}
    if depth < 3 and random.random() < 0.3:
        return {"type": "array", "items": schema, "maxItems": 2}, [value]
    return schema, value


@pytest.mark.parametrize("seed", range(20))
def test_mutations_of_a_random_schema_pass_an_independent_validator(seed: int) -> None:
    schema, value = random_schema(Random(seed), 2)
    root = obj(x=schema)
    generated = mutations(root, x=value)
    assert generated
    for mutation in generated:
        for version in (mutation.before, mutation.after):
            jsonschema_rs.validate(root, version["spec"])
        assert mutation.before != mutation.after
        assert dict(fields_of(widget(x=value))) in (
            dict(fields_of(version)) for version in (mutation.before, mutation.after)
        )


def test_mutated_base64_value_is_valid_base64() -> None:
    assert described(obj(["key"], key=STRING), key="c2VjcmV0")[0] == 'change key "c2VjcmV0Mg=="'


def test_mutations_of_namespace_fields_use_namespaces_that_exist() -> None:
    names = {"type": "array", "items": STRING}
    generated = described(
        obj(matchNamespace=names, avoidNamespaces=names), matchNamespace=["team-1"]
    )
    assert 'change matchNamespace ["team-1","kube-public"]' in generated
    assert 'change matchNamespace[0] "kube-public"' in generated
    assert 'add avoidNamespaces ["default"]' in generated


def test_schemaless_object_with_a_replica_count_gets_annotation_and_scaling_mutations():
    free = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    generated = described(free, proxy={"size": 2}, net={"port": 80})
    assert 'remove proxy.annotations {"alpha":"beta"}' in generated
    assert [text for text in generated if "toggle" in text or "net.annotations" in text] == [
        "toggle proxy.size 3",
        "toggle proxy.size 1",
    ]
