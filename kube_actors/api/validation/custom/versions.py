"""Validation of one CustomResourceDefinition version: schema, subresources and columns."""

from collections.abc import Iterator, Mapping
from typing import Any

from kube_actors.api.causes import Cause, Causes, Tree, show
from kube_actors.api.cel import Validations
from kube_actors.api.validation.custom.defaults import default_faults
from kube_actors.api.validation.custom.schemas import schema_faults
from kube_actors.api.validation.custom.structural import structural_faults
from kube_actors.api.validation.numbers import unseen

Schema = Mapping[str, Any]
_PARTS = ("schema", "subresources", "additionalPrinterColumns", "selectableFields")
_COLUMNS = ("boolean", "date", "integer", "number", "string")
_FORMATS = ("byte", "date", "date-time", "double", "float", "int32", "int64", "password")
_SELECTABLE_MAX = 8
# The keywords allowed at the schema root when the status subresource is enabled.
_AT_ROOT = (
    "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength "
    "MinLength Pattern MaxItems MinItems UniqueItems MultipleOf Required Items Properties "
    "ExternalDocs Example XPreserveUnknownFields XValidations"
)
_ROOT_KEYS = frozenset(
    name[0].lower() + name[1:] for name in _AT_ROOT.split() if not name.startswith("X")
) | {"x-kubernetes-preserve-unknown-fields", "x-kubernetes-validations"}


def parts_of(versions: list[Tree]) -> frozenset[str]:
    """Return the names of the per-version fields that are equal in all versions of a CRD.

    The candidates are ``schema``, ``subresources``, ``additionalPrinterColumns`` and
    ``selectableFields``. Those that are equal everywhere are validated only once.
    """
    if not versions:
        return frozenset()
    first, *others = versions
    return frozenset(
        part
        for part in _PARTS
        if all(show(each.get(part)) == show(first.get(part)) for each in others)
    )


def has_defaults(version: Tree) -> bool:
    """Check whether a version's schema has a default anywhere."""
    schema = (version.get("schema") or {}).get("openAPIV3Schema") or {}
    return any("default" in each for each in _all(schema))


def _all(schema: Schema) -> Iterator[Schema]:
    yield schema
    for key in ("items", "additionalProperties"):
        if isinstance(schema.get(key), dict):
            yield from _all(schema[key])
    for child in (schema.get("properties") or {}).values():
        yield from _all(child)


def version_faults(
    version: Tree, path: str, elsewhere: frozenset[str], *, only: frozenset[str] | None = None
) -> Causes:
    """Validate one entry of a CRD's ``spec.versions``.

    Fields that are equal in all versions are validated only once: ``elsewhere`` names the fields to
    skip here, and ``only``, if given, names the only fields to validate.
    """
    checked_parts = frozenset(_PARTS) - elsewhere if only is None else only
    if only is None:
        yield from _deprecation(version, f"{path}.deprecationWarning")
    schema = (version.get("schema") or {}).get("openAPIV3Schema")
    subresources = version.get("subresources") or {}
    if "schema" in checked_parts and schema is not None:
        place = f"{path}.{'schema' if only is None else 'validation'}.openAPIV3Schema"
        yield from _schema(schema, place, "status" in subresources)
    if "subresources" in checked_parts and subresources.get("scale") is not None:
        yield from _scale(subresources["scale"], f"{path}.subresources.scale")
    if "additionalPrinterColumns" in checked_parts:
        for index, column in enumerate(version.get("additionalPrinterColumns") or ()):
            yield from _column(column, f"{path}.additionalPrinterColumns[{index}]")
    if "selectableFields" in checked_parts and version.get("selectableFields"):
        yield from _selectable(
            version["selectableFields"], schema or {}, f"{path}.selectableFields"
        )


def _deprecation(version: Tree, path: str) -> Causes:
    text = version.get("deprecationWarning")
    if text is None:
        return
    if not version.get("deprecated"):
        yield Cause.invalid(path, text, "can only be set for deprecated versions")
        return
    if len(text.encode()) > 256:
        yield Cause.invalid(path, text, "must be <= 256 characters long")
    if not text:
        yield Cause.invalid(path, text, "must not be an empty string")
    for index, char in enumerate(text):
        if not char.isprintable():
            words = "must only contain printable UTF-8 characters; non-printable character found"
            yield Cause.invalid(path, text, f"{words} at index {index}")
            break


def _schema(schema: Schema, path: str, has_status: bool) -> Causes:
    if has_status:
        yield from _root(schema, path)
    if schema.get("nullable"):
        yield Cause.forbidden(f"{path}.nullable", "nullable cannot be true at the root")
    structural = structural_faults(schema, path)
    found = structural or list(default_faults(schema, path))
    found += schema_faults(schema, path)
    yield from found or Validations.of(schema, path).causes


def _root(schema: Schema, path: str) -> Causes:
    if schema.get("type") not in (None, "", "object"):
        detail = (
            'only "object" is allowed as the type at the root of the schema if the status '
            "subresource is enabled"
        )
        yield Cause.invalid(f"{path}.type", schema["type"], detail)
    elif any(value and key not in _ROOT_KEYS for key, value in schema.items()):
        detail = (
            f"only [{_AT_ROOT}] fields are allowed at the root of the schema if the status "
            "subresource is enabled"
        )
        yield Cause.invalid(path, dict(schema), detail)


def _simple_path(text: str, path: str) -> list[Cause]:
    if not text.startswith("."):
        return [Cause.invalid(path, text, "must be a simple json path starting with .")]
    return []


def _scale(scale: Tree, path: str) -> Causes:
    for key, parents in (
        ("specReplicasPath", (".spec",)),
        ("statusReplicasPath", (".status",)),
        ("labelSelectorPath", (".spec", ".status")),
    ):
        text, place = scale.get(key) or "", f"{path}.{key}"
        if not text:
            if key != "labelSelectorPath":
                yield Cause.required(place)
            continue
        faults = _simple_path(text, place)
        yield from faults
        if not faults and not text.startswith(tuple(f"{parent}." for parent in parents)):
            where = " or ".join(parents)
            either = "either " if len(parents) > 1 else ""
            yield Cause.invalid(place, text, f"should be a json path under {either}{where}")


def _column(column: Tree, path: str) -> Causes:
    if not column.get("name"):
        yield Cause.required(f"{path}.name")
    type_, known = column.get("type") or "", f"must be one of {','.join(sorted(_COLUMNS))}"
    if not type_:
        yield Cause.required(f"{path}.type", known)
    elif type_ not in _COLUMNS:
        yield Cause.invalid(f"{path}.type", type_, known)
    if column.get("format") and column["format"] not in _FORMATS:
        detail = f"must be one of {','.join(sorted(_FORMATS))}"
        yield Cause.invalid(f"{path}.format", column["format"], detail)
    place, text = f"{path}.JSONPath", column.get("jsonPath") or ""
    if not text:
        yield Cause.required(place)
    else:
        yield from _simple_path(text, place)


def _selectable(fields: list[Tree], schema: Schema, path: str) -> Causes:
    seen: set[str] = set()
    for index, field in enumerate(fields):
        place, text = f"{path}[{index}].jsonPath", field.get("jsonPath") or ""
        if not text:
            yield Cause.required(place)
            continue
        found = _found(text, schema)
        if isinstance(found, str):
            yield Cause.invalid(place, text, f"is an invalid path: {found}")
            continue
        if text.startswith(".metadata"):
            yield Cause.invalid(place, text, "must not point to fields in metadata")
        if found.get("type") not in ("string", "boolean", "integer"):
            detail = (
                "must point to a field of type string, boolean or integer. Enum string fields and "
                "strings with formats are allowed."
            )
            yield Cause.invalid(place, text, detail)
        yield from unseen(text, place, seen)
    if len(seen) > _SELECTABLE_MAX:
        yield Cause.too_many(path, len(seen), _SELECTABLE_MAX)


def _found(text: str, schema: Schema) -> Schema | str:
    """Return the schema at a JSON path, or an error message if the path is invalid."""
    if "[" in text:
        return "array notation is not allowed"
    if not text.startswith("."):
        return f"expected [ or . but got: {text.partition('.')[0]}"
    for name in text[1:].split("."):
        extra = schema.get("additionalProperties")
        if not name:
            return "unexpected end of JSON path"
        if schema.get("properties"):
            child = schema["properties"].get(name)
        else:
            child = extra if isinstance(extra, dict) else None
        if child is None:
            return "does not refer to a valid field"
        schema = child
    return schema
