"""What is wrong with a custom object, by its own schema."""

from typing import Any

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.api import Kind
from kube_actors.api.schema import validate_structure
from kube_actors.api.validation import validate_create, validate_update
from kube_actors.api.validation.custom.fast_path import obviously_valid
from tests.support.property_examples import examples

SPEC: dict[str, Any] = {
    "type": "object",
    "required": ["size"],
    "properties": {
        "size": {"type": "integer", "minimum": 1, "maximum": 10},
        "color": {"type": "string", "enum": ["red", "blue"]},
        "name": {"type": "string", "minLength": 2, "maxLength": 4, "pattern": "^[a-z]+$"},
        "tags": {"type": "array", "items": {"type": "string"}, "maxItems": 2},
        "parts": {
            "type": "array",
            "x-kubernetes-list-type": "map",
            "x-kubernetes-list-map-keys": ["name"],
            "items": {"type": "object", "properties": {"name": {"type": "string"}}},
        },
        "port": {"x-kubernetes-int-or-string": True},
        "note": {"type": "string", "nullable": True},
        "ratio": {"type": "number", "minimum": 0, "exclusiveMinimum": True},
        "one": {
            "type": "object",
            "properties": {"a": {"type": "string"}, "b": {"type": "string"}},
            "oneOf": [{"required": ["a"]}, {"required": ["b"]}],
        },
    },
}
WIDGET = Kind(
    group="example.com",
    version="v1",
    kind="Widget",
    plural="widgets",
    singular="widget",
    schema="widgets.example.com/v1#custom",
    definition={"type": "object", "required": ["spec"], "properties": {"spec": SPEC}},
)


def widget(**spec: Any) -> dict[str, Any]:
    return {
        "apiVersion": "example.com/v1",
        "kind": "Widget",
        "metadata": {"name": "w", "namespace": "default"},
        "spec": {"size": 1, **spec},
    }


def wrong(obj: dict[str, Any]) -> list[str]:
    return [str(cause) for cause in validate_create(WIDGET, obj)]


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        (
            {"size": "big"},
            'spec.size: Invalid value: "string": spec.size in body must be of type integer: '
            '"string"',
        ),
        (
            {"size": 0},
            "spec.size: Invalid value: 0: spec.size in body should be greater than or equal to 1",
        ),
        (
            {"size": 11},
            "spec.size: Invalid value: 11: spec.size in body should be less than or equal to 10",
        ),
        (
            {"color": "green"},
            'spec.color: Unsupported value: "green": supported values: "red", "blue"',
        ),
        (
            {"name": "a"},
            'spec.name: Invalid value: "a": spec.name in body should be at least 2 chars long',
        ),
        ({"name": "abcde"}, "spec.name: Too long: may not be more than 4 bytes"),
        (
            {"name": "A1"},
            "spec.name: Invalid value: \"A1\": spec.name in body should match '^[a-z]+$'",
        ),
        ({"tags": ["a", "b", "c"]}, "spec.tags: Too many: 3: must have at most 2 items"),
        (
            {"tags": [1]},
            'spec.tags[0]: Invalid value: "integer": spec.tags[0] in body must be of type string: '
            '"integer"',
        ),
        (
            {"parts": [{"name": "a"}, {"name": "a"}]},
            'spec.parts[1]: Duplicate value: {"name":"a"}',
        ),
        (
            {"port": True},
            'spec.port: Invalid value: "boolean": spec.port in body must be of type '
            'integer,string: "boolean"',
        ),
        (
            {"color": None},
            'spec.color: Invalid value: "null": spec.color in body must be of type string: "null"',
        ),
        (
            {"ratio": 0},
            "spec.ratio: Invalid value: 0: spec.ratio in body should be greater than 0",
        ),
        (
            {"one": {}},
            '<nil>: Invalid value: "": "spec.one" must validate one and only one schema '
            "(oneOf). Found none valid",
        ),
    ],
)
def test_each_value_is_checked(spec: dict[str, Any], message: str) -> None:
    assert message in wrong(widget(**spec))


def test_what_the_schema_allows_is_valid() -> None:
    good = widget(color="red", name="abc", tags=["a"], port="http", note=None, one={"a": "x"})
    assert wrong(good) == []
    old = {**good, "metadata": {**good["metadata"], "resourceVersion": "1"}}
    assert validate_update(WIDGET, old, old) == []
    assert [str(cause) for cause in validate_update(WIDGET, {**old, "spec": {}}, old)] == [
        "spec.size: Required value"
    ]


def test_a_missing_part_is_required() -> None:
    obj = widget()
    del obj["spec"]
    assert wrong(obj) == ["spec: Required value"]


values = st.recursive(
    st.none() | st.booleans() | st.integers(-2, 12) | st.text(max_size=5) | st.just(0.5),
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(st.sampled_from(["a", "b", "name", "size"]), inner, max_size=3)
    ),
    max_leaves=6,
)


@settings(max_examples=examples(40))
@given(spec=st.dictionaries(st.sampled_from([*SPEC["properties"], "odd"]), values, max_size=5))
def test_any_object_is_answered_and_never_changed(spec: dict[str, Any]) -> None:
    found = validate_structure(WIDGET, widget(**spec))
    assert found.errors == []
    before = repr(found.obj)
    causes = validate_create(WIDGET, found.obj)
    assert WIDGET.definition is not None
    assert not (obviously_valid(WIDGET.definition, found.obj) and causes)
    assert repr(found.obj) == before
    assert validate_structure(WIDGET, found.obj).obj is found.obj


def of(schema: dict[str, Any]) -> Kind:
    definition = {"type": "object", "properties": {"x": schema}}
    return Kind(
        group="example.com",
        version="v1",
        kind="Any",
        plural="anys",
        singular="any",
        schema="any",
        definition=definition,
    )


def said(schema: dict[str, Any], value: Any) -> list[str]:
    obj = {**widget(), "kind": "Any", "x": value}
    return [str(cause) for cause in validate_create(of(schema), obj)]


_TWO = [{"required": ["a"], "properties": {"a": {"minimum": 2}}}, {"required": ["b", "c"]}]
_LABEL = (
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an "
    "alphabetic character, and end with an alphanumeric character (e.g. 'my-name',  or 'abc-123', "
    "regex used for validation is '[a-z]([-a-z0-9]*[a-z0-9])?')"
)


@pytest.mark.parametrize(
    ("schema", "value", "expected"),
    [
        (
            {"type": "string", "format": "date-time"},
            "today",
            ['x: Invalid value: "today": x in body must be of type date-time: "today"'],
        ),
        (
            {"type": "string", "format": "ipv4"},
            5,
            ['x: Invalid value: "int64": x in body must be of type ipv4: "int64"'],
        ),
        (
            {"type": "integer", "format": "int32"},
            1 << 40,
            [
                '<nil>: Invalid value: "": Checked value must be of type integer with format '
                "int32 in x"
            ],
        ),
        (
            {"type": "object", "anyOf": _TWO},
            {"a": 1},
            [
                '<nil>: Invalid value: "": "x" must validate at least one schema (anyOf)',
                "x.a: Invalid value: 1: x.a in body should be greater than or equal to 2",
            ],
        ),
        (
            {"type": "object", "allOf": _TWO},
            {"a": 2, "b": 1},
            [
                "x.c: Required value",
                '<nil>: Invalid value: "": "x" must validate all the schemas (allOf)',
            ],
        ),
        (
            {"type": "integer", "not": {"enum": [3]}},
            3,
            ['<nil>: Invalid value: "": "x" must not validate the schema (not)'],
        ),
        (
            {"type": "number", "multipleOf": 0.5},
            0.7,
            ["x: Invalid value: 0.7: x in body should be a multiple of 0.5"],
        ),
        (
            {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"},
            ["a", "b", "a", "a"],
            ['x[2]: Duplicate value: "a"'],
        ),
        (
            {"type": "object", "minProperties": 1},
            {},
            ["x: Invalid value: 0: x in body should have at least 1 properties"],
        ),
        (
            {"type": "object", "x-kubernetes-embedded-resource": True},
            {"kind": "9", "metadata": {"name": "a/b"}},
            [
                "x.apiVersion: Required value",
                'x.kind: Invalid value: "9": may have mixed case, but should otherwise match: '
                + _LABEL,
                """x.metadata.name: Invalid value: "a/b": may not contain '/'""",
            ],
        ),
    ],
)
def test_words_and_order_are_upstreams(
    schema: dict[str, Any], value: Any, expected: list[str]
) -> None:
    assert said(schema, value) == expected


def test_of_an_update_only_what_it_changes_is_refused() -> None:
    old = widget(color="green", parts=[{"name": "a", "n": 1}], size=0)
    old["metadata"]["resourceVersion"] = "1"

    def refused(**spec: Any) -> list[str]:
        new = {**old, "spec": {**old["spec"], **spec}}
        return [str(cause).partition(":")[0] for cause in validate_update(WIDGET, new, old)]

    assert refused(name="abc") == []
    assert refused(name="abc", color="pink") == ["spec.color"]
    assert refused(name="a") == ["spec.name"]


@pytest.mark.parametrize(
    ("schema", "wanted"),
    [
        ({"type": "integer"}, "integer"),
        ({"type": "integer", "format": "int64", "maximum": 1e30}, "integer"),
        ({"x-kubernetes-int-or-string": True}, "integer,string"),
    ],
)
def test_an_integer_is_what_go_can_hold_as_one(schema: dict[str, Any], wanted: str) -> None:
    """As kube-apiserver 1.34 answered."""
    refusal = f'x: Invalid value: "number": x in body must be of type {wanted}: "number"'
    for value in (2**63, 2**64 - 1, -(2**63) - 1, 1e30, 1e18, 2.0**53):
        assert said(schema, value) == [refusal]
        assert said({"type": "number"}, value) == []
    for value in (2**63 - 1, -(2**63), 2.0**53 - 1):
        assert said(schema, value) == []


def test_an_exclusive_bound_does_not_hide_the_range_of_the_format():
    size = {"type": "integer", "format": "int32", "minimum": 0, "exclusiveMinimum": True}
    spec = {"type": "object", "properties": {"size": size}}
    definition = {"type": "object", "properties": {"spec": spec}}
    kind = evolve(WIDGET, schema="widgets.example.com/v1#int32", definition=definition)
    assert not list(validate_create(kind, widget(size=1)))
    assert "int32" in str(list(validate_create(kind, widget(size=2**40))))
