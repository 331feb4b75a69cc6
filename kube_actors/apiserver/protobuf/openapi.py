"""Protobuf schema for OpenAPI v2, the format that old Go clients request. Pure.

It is the subset of gnostic's messages that our document uses: ``openapiv2/OpenAPIv2.proto`` in
github.com/google/gnostic-models.
"""

from collections.abc import Mapping
from typing import Any

import orjson

Tree = dict[str, Any]
_TEXT, _FLAG, _NUMBER, _TEXTS = ["s"], ["b"], ["d"], ["r", ["s"]]


def _one(name: str) -> list[Any]:
    return ["m", f"openapi.{name}"]


def _by_name(name: str) -> list[Any]:
    return ["k", _TEXT, _one(name)]


_EXTENSIONS = _by_name("Any")
_MESSAGES: dict[str, dict[int, tuple[str, list[Any]]]] = {
    "Document": {
        1: ("swagger", _TEXT),
        2: ("info", _one("Info")),
        8: ("paths", _one("Paths")),
        9: ("definitions", _one("Schemas")),
        10: ("parameters", _one("ParameterDefinitions")),
    },
    "ParameterDefinitions": {1: ("by name", _by_name("Parameter"))},
    "Info": {1: ("title", _TEXT), 2: ("version", _TEXT)},
    "Paths": {2: ("path", _by_name("PathItem"))},
    "PathItem": {
        2: ("get", _one("Operation")),
        3: ("put", _one("Operation")),
        4: ("post", _one("Operation")),
        5: ("delete", _one("Operation")),
        8: ("patch", _one("Operation")),
        9: ("parameters", ["r", _one("ParametersItem")]),
    },
    "Operation": {
        1: ("tags", _TEXTS),
        3: ("description", _TEXT),
        5: ("operationId", _TEXT),
        6: ("produces", _TEXTS),
        7: ("consumes", _TEXTS),
        8: ("parameters", ["r", _one("ParametersItem")]),
        9: ("responses", _one("Responses")),
        13: ("x-", _EXTENSIONS),
    },
    "ParametersItem": {1: ("parameter", _one("Parameter")), 2: ("shared", _one("JsonReference"))},
    "JsonReference": {1: ("$ref", _TEXT)},
    "Parameter": {1: ("body", _one("BodyParameter")), 2: ("other", _one("NonBodyParameter"))},
    "BodyParameter": {
        2: ("name", _TEXT),
        3: ("in", _TEXT),
        4: ("required", _FLAG),
        5: ("schema", _one("Schema")),
    },
    "NonBodyParameter": {3: ("query", _one("QueryParameter")), 4: ("path", _one("PathParameter"))},
    "QueryParameter": {
        2: ("in", _TEXT),
        3: ("description", _TEXT),
        4: ("name", _TEXT),
        6: ("type", _TEXT),
        20: ("uniqueItems", _FLAG),
    },
    "PathParameter": {
        1: ("required", _FLAG),
        2: ("in", _TEXT),
        4: ("name", _TEXT),
        5: ("type", _TEXT),
    },
    "Responses": {1: ("code", _by_name("ResponseValue"))},
    "ResponseValue": {1: ("response", _one("Response"))},
    "Response": {1: ("description", _TEXT), 2: ("schema", _one("SchemaItem"))},
    "SchemaItem": {1: ("schema", _one("Schema"))},
    "Schemas": {1: ("by name", _by_name("Schema"))},
    "Schema": {
        1: ("$ref", _TEXT),
        2: ("format", _TEXT),
        3: ("title", _TEXT),
        4: ("description", _TEXT),
        5: ("default", _one("Any")),
        6: ("multipleOf", _NUMBER),
        7: ("maximum", _NUMBER),
        8: ("exclusiveMaximum", _FLAG),
        9: ("minimum", _NUMBER),
        10: ("exclusiveMinimum", _FLAG),
        11: ("maxLength", ["i"]),
        12: ("minLength", ["i"]),
        13: ("pattern", _TEXT),
        14: ("maxItems", ["i"]),
        15: ("minItems", ["i"]),
        16: ("uniqueItems", _FLAG),
        17: ("maxProperties", ["i"]),
        18: ("minProperties", ["i"]),
        19: ("required", _TEXTS),
        20: ("enum", ["r", _one("Any")]),
        21: ("additionalProperties", _one("AdditionalPropertiesItem")),
        22: ("type", ["w", _TEXT]),
        23: ("items", ["w", _one("Schema")]),
        25: ("properties", _one("Schemas")),
        30: ("example", _one("Any")),
        31: ("x-", _EXTENSIONS),
    },
    "AdditionalPropertiesItem": {1: ("schema", _one("Schema")), 2: ("boolean", _FLAG)},
    "Any": {2: ("yaml", _TEXT)},
}
DOCUMENT = "openapi.Document"
TYPES = {
    f"openapi.{name}": {number: (field, True, kind) for number, (field, kind) in rows.items()}
    for name, rows in _MESSAGES.items()
}
"""The OpenAPI messages, in the same format that ``types.fields`` uses for Kubernetes types."""


def shaped(document: Tree) -> Tree:
    """Restructure an OpenAPI JSON document to match the nesting of the protobuf messages."""
    paths = {
        path: {
            key: _parameters(entry) if key == "parameters" else _operation(entry)
            for key, entry in operations.items()
        }
        for path, operations in document["paths"].items()
    }
    shared = {name: _parameter(each) for name, each in document.get("parameters", {}).items()}
    return document | {
        "paths": {"path": paths},
        "definitions": _schemas(document["definitions"]),
        "parameters": {"by name": shared},
    }


def _operation(operation: Tree) -> Tree:
    responses = {
        code: {"response": _response(each)} for code, each in operation["responses"].items()
    }
    parameters = _parameters(operation.get("parameters", []))
    return {**_extended(operation), "parameters": parameters, "responses": {"code": responses}}


def _response(response: Tree) -> Tree:
    return (
        {**response, "schema": {"schema": _schema(response["schema"])}}
        if "schema" in response
        else response
    )


def _parameters(parameters: list[Tree]) -> list[Tree]:
    return [
        {"shared": each} if "$ref" in each else {"parameter": _parameter(each)}
        for each in parameters
    ]


def _parameter(parameter: Tree) -> Tree:
    if parameter["in"] == "body":
        return {"body": {**parameter, "schema": _schema(parameter["schema"])}}
    return {"other": {parameter["in"]: parameter}}


def _schemas(schemas: Mapping[str, Tree]) -> Tree:
    return {"by name": {name: _schema(schema) for name, schema in schemas.items()}}


def _schema(definition: Tree) -> Tree:
    found = _extended(definition)
    for key in ("default", "example"):
        if key in found:
            found[key] = _any(found[key])
    if "enum" in found:
        found["enum"] = [_any(value) for value in found["enum"]]
    if "type" in found:
        found["type"] = [found["type"]]
    if "items" in found:
        found["items"] = [_schema(found["items"])]
    if "properties" in found:
        found["properties"] = _schemas(found["properties"])
    if "additionalProperties" in found:
        more = found["additionalProperties"]
        found["additionalProperties"] = (
            {"boolean": more} if isinstance(more, bool) else {"schema": _schema(more)}
        )
    return found


def _extended(node: Tree) -> Tree:
    """Return a copy with all ``x-`` vendor extensions collected under the key ``x-``."""
    found = {key: value for key, value in node.items() if not key.startswith("x-")}
    if len(found) < len(node):
        found["x-"] = {key: _any(node[key]) for key in node if key not in found}
    return found


def _any(value: Any) -> Tree:
    # JSON is valid YAML.
    return {"yaml": orjson.dumps(value).decode()}
